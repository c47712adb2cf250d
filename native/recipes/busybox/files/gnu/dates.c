// SPDX-License-Identifier: MIT
#include "libbb.h"

#include "gnu.h"

// If the text continues with this word, skips it.
static bool skip_word(const char **text, const char *word) {
    const char *start = skip_whitespace(*text);
    size_t length = strlen(word);
    if (strncasecmp(start, word, length) || isalpha(start[length]))
        return false;
    *text = start + length;
    return true;
}

// If the text continues in one of these NUL-separated formats, skips that and updates the time.
static bool skip_format(const char **text, const char *formats, struct tm *time) {
    for (; *formats; formats += strlen(formats) + 1) {
        struct tm parsed = *time;
        const char *end = strptime(skip_whitespace(*text), formats, &parsed);
        if (end && !isdigit(*end)) {
            *time = parsed;
            *text = end;
            return true;
        }
    }
    return false;
}

static void skip_time_of_day(const char **text, struct tm *time) {
    struct tm parsed = *time, zone = {0};
    parsed.tm_sec = 0;
    if (!skip_format(text, "T%T\0T%R\0%I:%M:%S %p\0%I:%M %p\0%T\0%R\0", &parsed))
        return;
    if (**text == '.')
        *text += 1 + strspn(*text + 1, "0123456789");
    int sign = *skip_whitespace(*text) == '-' ? -1 : 1;
    if (skip_format(text, "+%H:%M\0-%H:%M\0+%H%M\0-%H%M\0", &zone))
        parsed.tm_min -= sign * (zone.tm_hour * 60 + zone.tm_min);
    *time = parsed;
}

// Skips an item like "3 days ago" or "next week".
static bool skip_relative(const char **text, struct tm *time) {
    const struct {
        const char *singular, *plural;
        int *field, step;
    } units[] = {
        {"year", "years", &time->tm_year, 1},   {"month", "months", &time->tm_mon, 1},
        {"week", "weeks", &time->tm_mday, 7},   {"day", "days", &time->tm_mday, 1},
        {"hour", "hours", &time->tm_hour, 1},   {"minute", "minutes", &time->tm_min, 1},
        {"min", "mins", &time->tm_min, 1},      {"second", "seconds", &time->tm_sec, 1},
        {"sec", "secs", &time->tm_sec, 1},
    };
    const char *rest = skip_whitespace(*text);
    int count = *rest == '-' ? -1 : 1;
    if (*rest == '-' || *rest == '+')
        rest = skip_whitespace(rest + 1);
    if (isdigit(*rest))
        count *= strtol(rest, (char **)&rest, 10);
    else if (!skip_word(&rest, "next") && skip_word(&rest, "last"))
        count = -1;
    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        if (skip_word(&rest, units[i].singular) || skip_word(&rest, units[i].plural)) {
            *units[i].field += (skip_word(&rest, "ago") ? -count : count) * units[i].step;
            *text = rest;
            return true;
        }
    }
    return false;
}

bool parse_gnu_date(const char *text, struct tm *result) {
    const char *whole = text;
    struct tm date = *gmtime(&(time_t){time(NULL)});
    char dashed[sizeof "2024-01-31"];
    if (strlen(text) == 8 && strspn(text, "0123456789") == 8 && strcmp(text, "13") > 0) { // not MMDDhhmm
        sprintf(dashed, "%.4s-%.2s-%.2s", text, text + 4, text + 6);
        text = dashed;
    }
    skip_format(&text, "%a,\0", &date);
    if (skip_format(&text, "%Y-%m-%d\0%m/%d/%Y\0%Y/%m/%d\0%b %d, %Y\0%b %d %Y\0%d %b %Y\0", &date)) {
        int day = date.tm_mday;
        date.tm_hour = date.tm_min = date.tm_sec = 0;
        timegm(&date);
        if (date.tm_mday != day && *text != ':') // such as February 30
            bb_error_msg_and_die(bb_msg_invalid_date, whole);
    }
    while (*skip_whitespace(text)) {
        const char *before = text;
        skip_time_of_day(&text, &date);
        date.tm_mday += skip_word(&text, "tomorrow");
        date.tm_mday -= skip_word(&text, "yesterday");
        for (const char *word = "now\0today\0Z\0UTC\0GMT\0"; *word; word += strlen(word) + 1)
            skip_word(&text, word);
        skip_relative(&text, &date);
        if (text == before)
            return false;
    }
    *result = date;
    return true;
}
