// SPDX-License-Identifier: MIT
// What iconv.c needs of toybox's framework.
#include <errno.h>
#include <getopt.h>
#include <iconv.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define GLOBALS(...)
#define CFG_TOYBOX_FREE 0
#define FLAG_c 1
#define error_exit(format, ...) (fprintf(stderr, "iconv: " format "\n", ##__VA_ARGS__), exit(1))
#define perror_exit(format, ...) error_exit(format ": %s", __VA_ARGS__, strerror(errno))
#define perror_msg perror_exit
#define xwrite(fd, data, size) (fwrite(data, size, 1, stdout) ? (void)0 : perror_exit("%s", "write error"))

static char toybuf[4096];
static struct { char *f, *t; void *ic; } TT;
static struct { int optflags; char **optargs; } toys;

static void loopfiles(char **names, void (*convert)(int, char *)) {
    for (names = *names ? names : (char *[]){"-", NULL}; *names; names++) {
        int fd = strcmp(*names, "-") ? open(*names, O_RDONLY) : dup(STDIN_FILENO);
        if (fd < 0)
            perror_exit("cannot open input file '%s'", *names);
        convert(fd, *names);
        close(fd);
    }
}

// libc writes "*" for a character that the encoding lacks. Converting one at a time finds those.
static void strict_iconv(iconv_t converter, char **in, size_t *in_left, char **out, size_t *out_left) {
    for (size_t size = 1; size <= *in_left;) {
        char *next = *in, *written = *out;
        size_t left = size, replaced = iconv(converter, &next, &left, &written, out_left);
        if (replaced == (size_t)-1 ? errno != EINVAL : replaced && !(toys.optflags & FLAG_c))
            return;
        *out = replaced ? *out : written;
        *in_left -= next - *in;
        *in = next;
        size = left + 1;
    }
}

void iconv_main(void);

int main(int argc, char **argv) {
    static const struct option names[] = {{"from-code", 1, 0, 'f'}, {"to-code", 1, 0, 't'}, {"output", 1, 0, 'o'}, {0}};
    char *output = NULL;
    for (int option; (option = getopt_long(argc, argv, "csf:t:o:", names, NULL)) != -1;)
        switch (option) {
        case 'c': toys.optflags |= FLAG_c; break;
        case 'f': TT.f = optarg; break;
        case 't': TT.t = optarg; break;
        case 'o': output = optarg; break;
        case '?': error_exit("usage: iconv [-c] [-f FROM] [-t TO] [-o OUTPUT] [FILE...]");
        }
    toys.optargs = argv + optind;
    char *suffix = TT.t ? strstr(TT.t, "//") : NULL;
    if (suffix) { // with //TRANSLIT, a missing character remains an error
        toys.optflags |= strcasestr(suffix, "IGNORE") && !strcasestr(suffix, "TRANSLIT") ? FLAG_c : 0;
        *suffix = '\0';
    }
    struct stat from, to;
    for (char **name = toys.optargs; output && *name; name++)
        if (!stat(*name, &from) && !stat(output, &to) && from.st_ino == to.st_ino && from.st_dev == to.st_dev)
            error_exit("'%s' is both input and output: write to another file", output);
    if (output && !freopen(output, "w", stdout))
        perror_exit("cannot open output file '%s'", output);
    iconv_main();
}
