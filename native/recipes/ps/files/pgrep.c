// SPDX-License-Identifier: MIT
// Finds or signals the sandbox's processes by name, with the common options of procps.
#include <ctype.h>
#include <getopt.h>
#include <libgen.h>
#include <pwd.h>
#include <regex.h>
#include <strings.h>

#include "layer.h"
#include "pgrep.h"

#define SESSION_PID 42 // `ROOT_PID` in wetware/wasm/posix/core/process_tree.py
#define MAX_NAME_LENGTH 15
#define SIGNAL(name) [SIG##name] = #name
enum { NOT_FOUND = 1, INVALID_USAGE = 2 };

static const char *signal_names[] = {
    SIGNAL(HUP), SIGNAL(INT), SIGNAL(QUIT), SIGNAL(ABRT), SIGNAL(KILL), SIGNAL(USR1), SIGNAL(USR2),
    SIGNAL(PIPE), SIGNAL(ALRM), SIGNAL(TERM), SIGNAL(CONT), SIGNAL(STOP), SIGNAL(TSTP), SIGNAL(WINCH),
};
static const struct option long_options[] = {
    {"count", 0, 0, 'c'}, {"echo", 0, 0, 'e'}, {"exact", 0, 0, 'x'}, {"full", 0, 0, 'f'},
    {"ignore-case", 0, 0, 'i'}, {"list-full", 0, 0, 'a'}, {"list-name", 0, 0, 'l'}, {"newest", 0, 0, 'n'},
    {"oldest", 0, 0, 'o'}, {"delimiter", 1, 0, 'd'}, {"euid", 1, 0, 'u'}, {"parent", 1, 0, 'P'},
    {"signal", 1, 0, 'S'}, {0},
};
static const char *program;
static const char *given[128]; // the value of each option by its letter; "" if it takes none
static regex_t pattern;

static _Noreturn void refuse(const char *problem, const char *value) {
    fprintf(stderr, "%s: %s: %s\nusage: pgrep [-acfilnox] [-d DELIMITER] [-P PIDS] [-u USER] PATTERN\n"
                    "       pkill [-SIGNAL] [-cefinox] [-P PIDS] [-u USER] PATTERN\n", program, problem, value);
    exit(INVALID_USAGE);
}

// Returns the signal with this name or number, or -1.
static int signal_of(const char *text) {
    if (*text && !text[strspn(text, "0123456789")])
        return strlen(text) <= 2 ? atoi(text) : -1;
    for (int number = 0; number < sizeof signal_names / sizeof *signal_names; number++)
        if (signal_names[number] && !strcasecmp(signal_names[number], text + (strncasecmp(text, "SIG", 3) ? 0 : 3)))
            return number;
    return -1;
}

// Returns whether a list with commas has a number, or else a name.
static bool has(const char *list, unsigned number, const char *name) {
    for (char *word = strtok(strdupa(list), ","); word; word = strtok(NULL, ","))
        if (isdigit(*word) ? atoll(word) == number : !strcmp(word, name))
            return true;
    return false;
}

static bool matches(const char *text) { return !regexec(&pattern, text, 0, NULL, 0); }

static bool matches_name(const char *path) {
    char name[MAX_NAME_LENGTH + 1];
    snprintf(name, sizeof name, "%s", basename(strdupa(path)));
    return matches(name);
}

static bool is_interpreter(const char *path) {
    const char *name = basename(strdupa(path));
    return !strncmp(name, "python", strlen("python")) || !strcmp(name, "bash") || !strcmp(name, "sh");
}

static bool is_selected(struct process_description *process) {
    // `pkill python` must not end the session, whose interpreter holds the variables.
    if (process->pid == SESSION_PID || process->pid == getpid() || process->state == 'Z')
        return false;
    if (given['P'] && !has(given['P'], process->parent, ""))
        return false;
    if (given['u'] && !has(given['u'], getuid(), getpwuid(getuid())->pw_name))
        return false;
    if (given['f'])
        return matches(command_line_of(process));
    // Linux names a process after its script, such as uvicorn, whose path follows that of the interpreter.
    size_t length = strlen(process->command);
    const char *second = length < process->command_size ? process->command + length + 1 : "";
    bool is_script = is_interpreter(process->command) && strchr(second, '/');
    return matches_name(process->command) || (is_script && matches_name(second));
}

int pgrep_main(const char *name, int argc, char **argv) {
    program = name;
    bool kills = !strcmp(name, "pkill");
    for (int i = 1; kills && i < argc && strcmp(argv[i], "--"); i++)
        if (*argv[i] == '-' && signal_of(argv[i] + 1) >= 0)
            asprintf(&argv[i], "--signal=%s", argv[i] + 1);
    opterr = 0;
    for (int letter; (letter = getopt_long(argc, argv, "acefilnoxd:u:P:", long_options, NULL)) != -1; optarg = NULL) {
        if (letter == '?' || strchr(kills ? "adl" : "eS", letter))
            refuse("unsupported or incomplete option", letter == '?' && optopt ? (char[]){'-', optopt, 0} : argv[optind - 1]);
        given[letter] = optarg ?: "";
    }
    if (argc - optind > 1 || (argc == optind && !given['P'] && !given['u']))
        refuse("give one pattern", argc == optind ? "there is none" : argv[argc - 1]);
    int signal = given['S'] ? signal_of(given['S']) : SIGTERM;
    if (signal < 0)
        refuse("unknown signal", given['S']);
    char *text = argc == optind ? ".*" : argv[optind];
    if (given['x'])
        asprintf(&text, "^(%s)$", text);
    if (regcomp(&pattern, text, REG_EXTENDED | REG_NOSUB | (given['i'] ? REG_ICASE : 0)))
        refuse("invalid pattern", text);

    // Select first, or the replacement that a supervisor starts would be signalled too.
    struct process_description process = {0}, *found = NULL;
    size_t count = 0;
    while (host_proc_describe(process.pid, &process, sizeof process - 1) == 0) {
        process.command[process.command_size] = '\0';
        if (!is_selected(&process) || (given['o'] && count))
            continue;
        count = given['n'] ? 1 : count + 1;
        if (!(found = realloc(found, count * sizeof process)))
            refuse("cannot list the processes", strerror(ENOMEM));
        found[count - 1] = process;
    }
    for (struct process_description *each = found; each < found + count; each++) {
        const char *short_name = basename(strdupa(each->command));
        if (kills && kill(each->pid, signal) && errno != ESRCH)
            refuse("cannot send the signal", strerror(errno));
        if (given['e'])
            printf("%.*s killed (pid %u)\n", MAX_NAME_LENGTH, short_name, each->pid);
        if (kills || given['c'])
            continue;
        printf("%u", each->pid);
        if (given['a'] || given['l'])
            printf(" %.*s", given['a'] ? -1 : MAX_NAME_LENGTH, given['a'] ? command_line_of(each) : short_name);
        fputs(each + 1 < found + count && given['d'] ? given['d'] : "\n", stdout);
    }
    if (given['c'])
        printf("%zu\n", count);
    return count ? EXIT_SUCCESS : NOT_FOUND;
}
