// SPDX-License-Identifier: MIT
// Lists the sandbox's processes, with the common options and columns of procps.
#include <ctype.h>
#include <libgen.h>
#include <pwd.h>
#include <time.h>

#include "layer.h"
#include "pgrep.h"

#define MAX_COLUMNS 64
#define FULL_FORMAT "user=UID,pid,ppid,c,stime,tty=TTY,time,cmd"
#define USER_FORMAT "user,pid,%cpu,%mem,vsz,rss,tty=TTY,stat,start_time,bsdtime,command"

// Each field with its names, its heading and its width, which is negative for alignment on the left.
#define FIELDS(FIELD) \
    FIELD(PID, "pid", "PID", 7) FIELD(PPID, "ppid", "PPID", 7) FIELD(PGID, "pgid pgrp", "PGID", 7) \
    FIELD(UID, "uid euid", "UID", 5) FIELD(USER, "user euser uname", "USER", -8) FIELD(TTY, "tty tt", "TT", -8) \
    FIELD(STAT, "stat", "STAT", -4) FIELD(STATE, "state s", "S", -1) FIELD(C, "c", "C", 2) \
    FIELD(CPU, "%cpu pcpu", "%CPU", 4) FIELD(MEM, "%mem pmem", "%MEM", 4) FIELD(VSZ, "vsz", "VSZ", 6) \
    FIELD(RSS, "rss", "RSS", 5) FIELD(TIME, "time cputime", "TIME", 8) FIELD(BSDTIME, "bsdtime", "TIME", 6) \
    FIELD(ETIME, "etime", "ELAPSED", 11) FIELD(ETIMES, "etimes", "ELAPSED", 7) FIELD(STIME, "stime", "STIME", -5) \
    FIELD(START, "start_time", "START", -5) FIELD(LSTART, "lstart", "STARTED", 24) \
    FIELD(COMM, "comm ucmd", "COMMAND", -15) FIELD(ARGS, "args command", "COMMAND", -27) FIELD(CMD, "cmd", "CMD", -27)
#define AS_CONSTANT(field, ...) field,
#define AS_COLUMN(field, names, heading, width) {field, " " names " ", heading, width},

static struct column {
    enum { FIELDS(AS_CONSTANT) } field;
    const char *names, *heading;
    int width;
} known[] = {FIELDS(AS_COLUMN)}, columns[MAX_COLUMNS];
static size_t column_count;
static char *pids = "", *parents = ""; // each number has a space on both sides

static _Noreturn void refuse(const char *problem, const char *value) {
    fprintf(stderr, "ps: %s: %s\nusage: ps [aux] [-ef] [-p PIDS] [--ppid PIDS] [-o COLUMNS] [--no-headers]\n", problem, value);
    exit(EXIT_FAILURE);
}

static bool is_listed(const char *list, const char *word) {
    char spaced[32];
    return snprintf(spaced, sizeof spaced, " %s ", word) < sizeof spaced && strstr(list, spaced);
}

static void add_columns(const char *format) {
    for (char *name = strtok(strdup(format), ", "); name; name = strtok(NULL, ", ")) {
        char *heading = strchr(name, '=');
        if (heading)
            *heading++ = '\0';
        struct column *each = known;
        while (!is_listed(each->names, name))
            if (++each == known + sizeof known / sizeof *known)
                refuse("unknown column", name);
        if (column_count == MAX_COLUMNS)
            refuse("too many columns", name);
        columns[column_count] = *each;
        columns[column_count++].heading = heading ?: each->heading;
    }
}

static void add_numbers(char **list, char *text) {
    if (!strpbrk(text, "0123456789") || text[strspn(text, "0123456789, ")])
        refuse("invalid list of process IDs", text);
    for (char *word = strtok(text, ", "); word; word = strtok(NULL, ", "))
        asprintf(list, "%s %lld ", *list, atoll(word));
}

static bool has_number(const char *list, unsigned number) {
    char word[16];
    sprintf(word, "%u", number);
    return is_listed(list, word);
}

const char *command_line_of(struct process_description *process) {
    static char text[sizeof process->command];
    for (size_t i = 0; i < process->command_size; i++)
        text[i] = iscntrl((unsigned char)process->command[i]) ? ' ' : process->command[i];
    text[process->command_size] = '\0';
    return text;
}

// Returns the text of a field, which the next call overwrites.
static const char *text_of(int field, struct process_description *process) {
    static char text[sizeof process->command];
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    time_t started = process->started_ns / NS_PER_SECOND;
    double age_ns = now.tv_sec * NS_PER_SECOND + now.tv_nsec - process->started_ns + 1;
    unsigned cpu = process->cpu_ns / NS_PER_SECOND, age = age_ns / NS_PER_SECOND;
#define FORMATTED(...) (snprintf(text, sizeof text, __VA_ARGS__), text)
    switch (field) {
    case PID: return FORMATTED("%u", process->pid);
    case PPID: return FORMATTED("%u", process->parent);
    case PGID: return FORMATTED("%u", process->group);
    case UID: return FORMATTED("%u", getuid());
    case USER: return getpwuid(getuid())->pw_name;
    case TTY: return "?";
    case STAT: case STATE: return FORMATTED("%c", process->state);
    case C: return FORMATTED("%.0f", 100 * process->cpu_ns / age_ns);
    case CPU: return FORMATTED("%.1f", 100 * process->cpu_ns / age_ns);
    case MEM: return FORMATTED("%.1f", process->memory_limit ? 100.0 * process->memory / process->memory_limit : 0);
    case VSZ: case RSS: return FORMATTED("%llu", process->memory / 1024);
    case TIME: return FORMATTED("%02u:%02u:%02u", cpu / 3600, cpu / 60 % 60, cpu % 60);
    case BSDTIME: return FORMATTED("%u:%02u", cpu / 60, cpu % 60);
    case ETIMES: return FORMATTED("%u", age);
    case ETIME:
        FORMATTED("%u-%02u:%02u:%02u", age / 86400, age / 3600 % 24, age / 60 % 60, age % 60);
        return text + (age < 3600 ? strlen("0-00:") : age < 86400 ? strlen("0-") : 0);
    case STIME: case START: case LSTART:
        strftime(text, sizeof text, field == LSTART ? "%c" : "%H:%M", localtime(&started));
        return text;
    case COMM: return FORMATTED("%.15s", basename(strdupa(process->command)));
    default: return command_line_of(process);
    }
}

// Prints a process, or the headings for NULL.
static void print_line(struct process_description *process) {
    for (struct column *each = columns; each < columns + column_count; each++) {
        bool is_last = each == columns + column_count - 1;
        const char *text = process ? text_of(each->field, process) : each->heading;
        printf("%*s%c", is_last && each->width < 0 ? 0 : each->width, text, is_last ? '\n' : ' ');
    }
}

// Returns an option's value: the rest of its word, or else the next argument.
static char *value_of(char *rest, char ***argument) {
    if (!*rest && !(*argument)[1])
        refuse("the option needs a value", **argument);
    return *rest ? rest : *++*argument;
}

int main(int argc, char **argv) {
    const char *command = basename(strdupa(argv[0]));
    if (is_listed(" pgrep pkill ", command))
        return pgrep_main(command, argc, argv);
    const char *format = "pid,tty=TTY,time,comm=CMD";
    bool all = false, with_headings = true;
    for (char **argument = argv + 1; *argument; argument++) {
        char *word = *argument, *rest = strchrnul(word, '=');
        if (isdigit(*word)) {
            add_numbers(&pids, word);
        } else if (!strncmp(word, "--", 2)) {
            char *name = strndup(word, rest - word);
            if (is_listed(" --pid --ppid ", name))
                add_numbers(strcmp(name, "--pid") ? &parents : &pids, value_of(rest + !!*rest, &argument));
            else if (is_listed(" --no-headers --no-header --no-heading ", word))
                with_headings = false;
            else
                refuse("unsupported option", word);
        } else {
            bool is_bsd = *word != '-' || !strcmp(word, "-aux");
            for (char *letter = word + (*word == '-'); *letter; letter++) {
                if (*letter == 'o' || *letter == 'p') {
                    char *value = value_of(letter + 1, &argument);
                    *letter == 'o' ? add_columns(value) : add_numbers(&pids, value);
                    break;
                }
                if (*letter == (is_bsd ? 'u' : 'f'))
                    format = is_bsd ? USER_FORMAT : FULL_FORMAT;
                else if (*letter == 'h' && is_bsd)
                    with_headings = false;
                else if (strchr(is_bsd ? "ax" : "Aaex", *letter))
                    all = true;
                else if (*letter != 'w')
                    refuse("unsupported option", word);
            }
        }
    }
    if (!column_count)
        add_columns(format);
    bool has_heading = false, found = false;
    for (size_t i = 0; i < column_count; i++)
        has_heading |= *columns[i].heading != '\0';
    if (with_headings && has_heading)
        print_line(NULL);
    struct process_description process = {0};
    while (host_proc_describe(process.pid, &process, sizeof process - 1) == 0) {
        process.command[process.command_size] = '\0';
        if (all || !(*pids || *parents) || has_number(pids, process.pid) || has_number(parents, process.parent)) {
            print_line(&process);
            found = true;
        }
    }
    return !found;
}
