"""The command `sudo`. A sandbox has one user, so it runs its command with no further rights."""

from __future__ import annotations

from typing import Final

__all__ = ["SUDO_SCRIPT"]

# With -p, bash ignores BASH_ENV and exported functions. The prefix keeps clear of exported variables.
SUDO_SCRIPT: Final = rb"""#!/usr/bin/bash -p
fail() { echo "sudo: $1" >&2; exit 1; }
sudo_shell=() sudo_is_query=
while getopts :ABD:EHKSg:iklnp:su:v-: sudo_option; do
    if [[ $sudo_option == - ]]; then
        sudo_option=-${OPTARG%%=*}
        case $OPTARG in
            *=*) OPTARG=${OPTARG#*=} ;;
            user | group | chdir | prompt) OPTARG=${!OPTIND}; ((OPTIND++)) ;;
        esac
    fi
    case $sudo_option in
        [ABEHSnp] | -askpass | -bell | -preserve-env | -set-home | -stdin | -non-interactive | -prompt) ;;
        [Kklv] | -remove-timestamp | -reset-timestamp | -list | -validate)
            sudo_is_query+=$sudo_option ;;
        [gu] | -group | -user)
            [[ $OPTARG =~ ^(root|user|#0|#$UID)$ || $OPTARG == "$(whoami)" ]] ||
                fail "unknown user or group $OPTARG: the sandbox has only one user, so omit the option" ;;
        D | -chdir) cd -- "$OPTARG" || exit 1 ;;
        i | -login) sudo_shell=(/usr/bin/bash -l); cd ;;
        s | -shell) sudo_shell=(/usr/bin/bash) ;;
        :) fail "the option -$OPTARG needs a value" ;;
        \?) fail "the option -$OPTARG is not supported: omit it" ;;
        *) fail "the option -$sudo_option is not supported: omit it" ;;
    esac
done
shift $((OPTIND - 1))
while [[ $1 =~ ^[A-Za-z_][A-Za-z0-9_]*= ]]; do
    export "$1"
    shift
done
[[ $1 == -- ]] && shift
if [[ $sudo_is_query =~ ^[Kkv]*l|-list ]]; then  # it asks for permission, and must not run the command
    echo "${*:-(ALL) NOPASSWD: ALL}"
    exit
elif (($# == 0)); then
    [[ $sudo_shell ]] && exec "${sudo_shell[@]}"
    [[ $sudo_is_query ]] || fail "no command is given: use sudo [OPTION]... [NAME=VALUE]... COMMAND"
    exit
elif [[ $sudo_shell ]]; then
    exec "${sudo_shell[@]}" -c '"$@"' sudo "$@"
fi
type -P -- "$1" >/dev/null && exec -- "$@"
type -t -- "$1" >/dev/null && fail "$1 is not a program: use sudo bash -c '$1 ...'"
exec /usr/bin/bash -c '"$@"' sudo "$@"  # bash says why it is missing, and what to use instead
"""
