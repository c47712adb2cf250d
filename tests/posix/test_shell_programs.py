"""The POSIX layer in native/shell/, and what the recipes change in bash and the tools."""

import shutil
import subprocess

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Dir, Node
from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, pytest.mark.skipif(not shell_commands(), reason="needs `make.py data shell`")]

# Each command, with the words that it prints on Linux.
COMMANDS = {
    "fork": {
        "a=1; (a=2; (echo $a)); echo $a $(echo $(echo b))": "2 1 b",
        "cat <(echo a) | while read x; do echo $x$x; done; >empty | cat; ls": "aa empty",
        "coproc cat; echo a >&${COPROC[1]}; read -u ${COPROC[0]} x; echo $x": "a",
        "echo 'echo $1 $(echo b)' >s; chmod +x s; ./s a; env ./s c": "a b c b",
        "f() { : | return 3; echo $?; : | exit 4; echo $?; }; f": "3 4",
        "f() { if (($1)); then f $(($1 - 1)); else (echo deep); fi; }; f 500": "deep",
        "a=$(seq 200000); (echo ${#a})": "1288894",
        """awk 'BEGIN { "echo a" | getline x; print x, system("exit 3") }'""": "a 3",
    },
    "signals": {
        "yes | head -1; echo ${PIPESTATUS[@]}": "y 141 0",
        "trap '' PIPE; yes 2>&- | head -1; [ $PIPESTATUS != 141 ] && echo survived": "y survived",
        "trap 'echo caught; exit' USR1; kill -USR1 $$ & while :; do :; done": "caught",
        "sleep 100 & kill -9 $!; wait $!; echo $?": "137",
        "timeout 0.01 sleep 100; echo $?; timeout 100 false; echo $?": "124 1",
        "read -t 0.01 < <(exec sleep 100); echo $?; kill $!": "142",
    },
    "files": {
        "umask 027; touch a; mkdir b; stat --format=%a a b $(mktemp -p .)": "640 750 600",
        "echo a >f; chmod 751 f; sed -i s/a/b/ f; cat f; stat -c %a f": "b 751",
        "mkdir d; echo a >d/f; tar czf t d; rm --recursive d; tar xf t; grep -r a d": "d/f:a",
        "mkdir -p a/b; realpath -m --relative-to=a/b c/d": "../../c/d",
        "mkdir d; echo a >d/f; find . -type f -newermt 2000-01-01 -printf '%P %f %s\\n'": "d/f f 2",
        "dd if=/dev/urandom of=f bs=1M count=1; dd if=f bs=1M count=1 | wc -c": "1048576",
        "ls missing; echo $?": "2",
    },
    "text": {
        "printf 'é\\nb,cd\\ne' | { read a; read -d, b; read -n1 c; tac; echo $c$b$a; }": "ed cbé",
        "printf '%3000s\\nb\\nc' | { mapfile -n2 -t a; echo ${#a} ${a[1]}; cat; }": "3000 b c",
        """awk 'BEGIN { print "a"; print "b" | "cat"; close("cat"); print "0.1" + "-2.5" }'""": "a b -2.4",
        "echo a,b,c | cut --complement -d, -f2 >f; cat f; stat --printf='%s\\t' f f": "a,c 4 4",
        "a=é; echo ${#a} ${a^}; echo é ü | wc -w; echo é | sed 's/./x/'": "1 É 2 x",
        "echo a=12 | grep -oP '=\\K\\d+'; echo b | egrep 'a|b'": "12 b",
        "diff <(echo a) <(echo b)": "1c1 < a --- > b",
        "printf 'a b,c' | xargs -d, printf '[%s]'": "[a b][c]",
        "printf 'd e\\nf\\n' | xargs -L1 echo x": "x d e x f",
        "date -ud '2024-02-28 +2 days' +%F; date -ud 2024-01-01T03:00:00+02:00 +%T": "2024-03-01 01:00:00",
        "seq -f %02g 2 | sort --reverse | split -d -l1; cat x00": "02",
        """echo '{"a": "xy"}' | jq -r '.a | sub("x"; "z")'""": "zy",
        "seq 2 >f; join f f; sort f f | uniq -D; numfmt --to=iec 2048": "1 2 1 1 2 2 2.0K",
    },
    "tar": {
        "mkdir a; echo 1 >a/c; tar cf t a; echo 2 >a/c; tar xf t --exclude=c; cat a/c": "2",
        "mkdir a b; echo 1 >a/x; echo 2 | tee b/x >b/y; tar cf t -C a x -C ../b y; tar xOf t": "1 2",
        "touch a b c; tar cf t a b; tar rf t c; tar f t --delete a; tar tf t": "b c",
        "mkdir d; touch d/f; touch -d @9 d; chmod 500 d; tar c d | tar x --xform s/d/e/; stat -c%a,%Y e": (
            "500,9"
        ),
        "seq 99999 >f; for z in z j; do tar c$z f | tar xO$z | wc -l; done": "99999 99999",
        "touch f; for z in gz bz2 xz; do tar caf t.$z f; tar tf t.$z; done": "f f f",
        "touch f; ln f g; ln -s ../x l; tar c f g l | tar x --xform 's/^/n/S'; stat -c%h ng; readlink nl": (
            "2 ../x"
        ),
        "echo a >f; tar c f | tar x --to-command='echo $TAR_FILENAME; cat'": "f a",
        "echo a >t; tar xzf t; echo $?; tar czf no/t t; echo $?; tar cf u missing; echo $?": "2 2 2",
    },
    "numbers": {
        "expr length é; expr substr aéb 2 1; expr 4294967296 '*' 4294967296": "1 é 18446744073709551616",
        """awk 'BEGIN { printf "%.3g", 1.0000001 ^ 3e9 }'""": "1.94e+130",
        "seq 3 | sed -n '2,4294967297=; 4294967297p'": "2 3",
    },
    "dates": {
        "export TZ=Europe/Berlin; date -d @0 +%H%Z; date -d '2040-07-01 12:00' +%z,%s": (
            "01CET +0200,2224749600"
        ),
        """date -ud 'TZ="Asia/Tokyo" 2024-01-01 09:00' +%d,%H; TZ=EST5 printf '%(%H)T' 0""": "01,00 19",
        """TZ=Asia/Tokyo jq -nr '0 | strflocaltime("%H %Z")'""": "09 JST",
        **{
            f"""jq -nc '"{text}" | strptime("{form}")'""": "[2024,2,1,0,0,0,5,60]"
            for text, form in {
                "2024-03-01T00:00:00+01:00": "%FT%T%z",
                "2024 061": "%Y %j",
                "03/01/24": "%D",
                "1709251200": "%s",
                "Fri, 1 Mar 2024 12:00 AM GMT": "%a, %e %b %Y %I:%M %p %Z",
            }.items()
        },
    },
    "processes": {
        "setsid sh -c 'echo $(($(ps -o pgid= -p $$) - $$))' | cat": "0",
        "set -- $(ps -o lstart= -o ppid= -p $$); echo $# $(($6 - PPID))": "6 0",
        "sleep 99 & until ps -o args= --ppid $$ | grep '^sleep'; do :; done; kill $!": "sleep 99",
        "ps aux | head -1; ps -ef | head -1": (
            "USER PID %CPU %MEM VSZ RSS TTY STAT START TIME COMMAND UID PID PPID C STIME TTY TIME CMD"
        ),
        "exec ps -o state= -o comm= -p $$": "R ps",
        "ps -p 4194303 -o pid=; echo $?; ps -o nothing; echo $?": "1 1",
    },
    "programs": {
        "printf 'a: b\\n\\t@echo $(shell cat b)\\nb:\\n\\t@echo x >$@\\n' >Makefile; make -j2": "x",
        "echo [1] >j; gzip -k j; file -b --mime-type j j.gz 2>&1": "application/json application/gzip",
        "sqlite3 d 'create table t(a); insert into t values (1), (2)'; sqlite3 d 'select sum(a) from t'": "3",
        "printf 'a,b\\nccc,d\\n' | column -ts, | tr ' ' _": "a____b ccc__d",
        "echo a >f; gzip -k f; zgrep a f f.gz; zip -q z f; unzip -p z.zip; xz -1 <f | unxz": "f:a f.gz:a a a",
        "mkdir u; seq 99 >u/f; zip -qr u u; unzip u.zip -d out | grep -o 'out.*'": "out/u/ out/u/f",
        "echo é | iconv -t latin1 | od -An -tx1; echo é | iconv -t ascii; echo $?": "e9 0a 1",
        "mkdir d; echo a >d/f; echo b | diff d/f - | patch -sd d f; cat d/f": "b",
        "touch d; mv -v d e": "renamed 'd' -> 'e'",
        "seq 3 | xargs -n1 test 1 !=; echo $?; xargs missing </dev/null; echo $?": "123 127",
        "A=1 envsubst <<<'$A' | less": "1",
    },
}


@pytest.fixture
async def session():
    async with Node() as node, node.interpreter() as started:
        yield started


@pytest.mark.slow
@pytest.mark.parametrize("subject", COMMANDS)
async def test_commands_print_what_they_do_on_linux(session, subject):
    for command, expected in COMMANDS[subject].items():
        result = await session.commands.run(f"cd $(mktemp -d); {command}")
        assert result.stdout.split() == expected.split(), (command, result.stderr)


@pytest.mark.nightly
@pytest.mark.parametrize("subject", COMMANDS)
def test_the_expected_output_is_that_of_native_programs(tmp_path, subject):
    environment = {"PATH": "/usr/bin:/bin", "LANG": "C.UTF-8", "TMPDIR": str(tmp_path)}
    absent = {name for name in shell_commands() if not shutil.which(name, path=environment["PATH"])}
    for command, expected in COMMANDS[subject].items():
        if absent.isdisjoint(command.split()):
            argv = ["bash", "-c", f"cd $(mktemp -d); {command}"]
            result = subprocess.run(argv, env=environment, capture_output=True, text=True, check=False)
            assert result.stdout.split() == expected.split(), command


@pytest.mark.slow
async def test_a_tool_fails_with_the_reason_if_the_disk_is_full(session):
    await session.commands.run(
        "seq 3000 >/tmp/in; : >out; cat /dev/zero >full; while echo; do :; done >>full"
    )
    for tool in ("awk 1", "sort", "cut -c1-", "seq 3000", "tee", "rev", "xxd", "bc", "jq .", "sed p", "gzip"):
        result = await session.commands.run(f"{tool} </tmp/in >out")
        assert result.exit_code, tool
        assert "No space left on device" in result.stderr, tool
    assert (await session.commands.run("echo a >out || echo handled")).exit_code == 0


@pytest.mark.slow
async def test_sizes_beyond_4_gib_do_not_wrap_around(tmp_path):
    size = (5 << 30) + 4
    with (tmp_path / "f").open("wb") as sparse:
        sparse.truncate(size)
    async with Node() as node, node.interpreter(dirs=[Dir(tmp_path, "/d")]) as session:
        for command in ("wc -c f", "wc -c <f", "du -b f", "find f -printf %s", "tar cvvf /dev/null f"):
            assert str(size) in (await session.commands.run(command, cwd="/d")).stdout, command


@pytest.mark.slow
async def test_date_warns_of_an_unknown_time_zone(session):
    assert "no time zone 'Asia/Tokio'" in (await session.commands.run("TZ=Asia/Tokio date")).stderr
    assert not (await session.commands.run("TZ=UTC date; date -u")).stderr


@pytest.mark.slow
async def test_only_a_well_known_missing_command_gets_a_hint(session):
    known, unknown = [await session.commands.run(name) for name in ("wget", "wge")]
    assert known.exit_code == unknown.exit_code == 127
    assert "hint: this sandbox has no wget: use " in known.stderr
    assert "hint" not in unknown.stderr


@pytest.mark.slow
async def test_busybox_has_its_commands_and_those_that_gnu_has_replaced(session):
    listed = {name for name, module in shell_commands().items() if module.stem == "busybox"}
    assert {"busybox", *(await session.commands.run("busybox --list")).stdout.split()} == listed | {
        "expr",
        "tar",
    }
    script = "cd $(mktemp -d); busybox expr 6 '*' 7 >a; busybox tar czf t a; rm a; busybox tar xf t; cat a"
    result = await session.commands.run(script)
    assert (result.stdout, result.stderr) == ("42\n", "")


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_sqlite3_and_python_respect_each_others_locks(tmp_path, isolation):
    dirs = [Dir(tmp_path, "/d", writable=True)]
    async with Node() as node, node.interpreter(dirs=dirs, isolation=isolation) as session:
        for path in ("/tmp/a.db", "/d/a.db"):
            connect = f"import sqlite3; db = sqlite3.connect({path!r}, timeout=0, isolation_level=None)"
            await session.run(f"{connect}; db.executescript('create table t(x); begin immediate')")
            assert "locked" in (await session.commands.run(["sqlite3", path, "drop table t"])).stderr
            await session.run("db.executescript('insert into t values (1)')")
            async with await session.commands.start(["sqlite3", path]) as command:
                await command.write("begin; insert into t values (2); select 0;\n")
                await anext(aiter(command))
                assert "locked" in (await session.run("db.execute('delete from t')")).stderr
                await command.kill()
                await command.wait()
            assert (await session.commands.run(["sqlite3", path, "select sum(x) from t"])).stdout == "1\n"


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_tools_follow_the_rights_and_modes_of_grants(tmp_path, isolation):
    for name in ("r", "w", "w/r"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "f").write_text("a")
    (tmp_path / "w/f").chmod(0o664)
    dirs = [Dir(tmp_path / name, f"/{name}", writable=name == "w") for name in ("r", "w", "w/r")]
    paths = "/r /r/f /w /w/f /w/r /w/r/f / /tmp /usr/bin /usr/bin/ls /usr/local /dev/null /dev/stdout"
    script = f"for p in {paths}; do test -w $p && echo $p; done; sed -i s/a/b/ /w/f; stat -c %a /w/f"
    snippet = f"import os; [each for each in {paths.split()[:-1]} if os.access(each, os.W_OK)]"
    async with Node() as node, node.interpreter(dirs=dirs, isolation=isolation) as session:
        seen = (await session.commands.run(script)).stdout.split()
        assert (await session.run(snippet)).value == seen[:-2]
    assert seen == ["/w", "/w/f", "/", "/tmp", "/usr/local", "/dev/null", "/dev/stdout", "664"]


@pytest.mark.slow
async def test_settings_that_cannot_apply_cause_a_warning(session):
    quiet = "ulimit -c 0; ulimit -s 65536; ulimit -v unlimited"
    assert not (await session.commands.run(quiet)).stderr
    result = await session.commands.run("ulimit -v 9999 && ulimit -t 9")
    assert (result.exit_code, result.stderr.count("not enforced")) == (0, 2)


@pytest.mark.slow
@pytest.mark.parametrize(("isolation", "in_snippet"), [("shared", True), ("process", False)])
async def test_python_commands_of_a_sandbox_share_a_hash_secret_unless_they_give_a_seed(
    isolation, in_snippet
):
    script = (
        """for n in '' '' random random 0 0 7; do PYTHONHASHSEED=$n python -c 'print(hash("q!z"))'; done"""
    )
    snippet = f"import subprocess; print(subprocess.getoutput({script!r}))"
    async with Node() as node, node.interpreter(isolation=isolation) as session:
        result = await (session.run(snippet) if in_snippet else session.commands.run(script))
    hashes = result.stdout.split()
    assert ([hashes.index(each) for each in hashes], result.stderr) == ([0, 0, 0, 0, 4, 4, 6], "")


@pytest.mark.slow
async def test_pgrep_and_pkill_select_processes_but_never_the_session(session):
    script = """cd $(mktemp -d)
        printf '#!/usr/bin/env python\\nimport time\\nopen("up", "w")\\ntime.sleep(999)' >server
        chmod +x server; ./server & server=$!
        sleep 901 & old=$!
        sleep 902 & new=$!
        until [ -e up ] && [ $(pgrep -cxf 'sleep 90.') = 2 ]; do :; done
        check() { [ "$1" = "$2" ] || echo "line $BASH_LINENO: $1 instead of $2"; }
        check "$(pgrep -d, -P $$ slee)" $old,$new
        check "$(pgrep -a -f '^sleep 90[1]')" "$old sleep 901"
        check "$(pgrep -lni SLEEP) $(pgrep -o -P $$ -u $(whoami) sleep)" "$new sleep $old"
        check "$(pgrep server) $(pgrep -P $$ python)" "$server $server"
        check "$(pgrep -x slee; echo $?; pgrep -u nobody sleep; echo $?; pgrep pgrep; echo $?)" $'1\\n1\\n1'
        for wrong in pgrep 'pgrep a b' 'pgrep (' 'pgrep -9 a' 'pkill -l a' 'pkill --signal X a'; do
            $wrong 2>error; check $?$(grep -c usage error) 21
        done
        pkill -9 -f '^sleep 90[1]'; wait $old; check $? 137
        check "$(pkill -e sleep -SIGHUP)" "sleep killed (pid $new)"; wait $new; check $? 129
        pkill python; wait $server; check $? 143
        pkill python; check $? 1
        echo done"""
    await session.files.write("/tmp/check.sh", script)
    assert (await session.commands.run(["bash", "/tmp/check.sh"])).stdout == "done\n"
    assert (await session.run("6 * 7")).value == 42
