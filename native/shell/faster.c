// SPDX-License-Identifier: MIT
// Replaces functions of libc in which text tools would spend most of their time.
#include <ctype.h>
#include <wasm_simd128.h>

#include "layer.h"

#define EXACT_DIGITS 15 // a double holds any integer of this length, and its quotients are correctly rounded

void *memchr(const void *start, int byte, size_t size) {
    const unsigned char *each = start;
    // Callers may pass a size beyond the end of the memory, if they know that the byte is there.
    // An aligned load stays within the page of its first byte.
    while (size) {
        size_t skipped = (uintptr_t)each % sizeof(v128_t), step = sizeof(v128_t) - skipped;
        v128_t equal = wasm_i8x16_eq(wasm_v128_load(each - skipped), wasm_i8x16_splat(byte));
        unsigned found = wasm_i8x16_bitmask(equal) >> skipped;
        if (found)
            return (size_t)__builtin_ctz(found) < size ? (void *)(each + __builtin_ctz(found)) : NULL;
        size -= step < size ? step : size;
        each += step;
    }
    return NULL;
}

double __real_strtod(const char *, char **);

// libc computes with 128-bit numbers, which WebAssembly has to emulate. The linker redirects strtod here.
double __wrap_strtod(const char *text, char **end) {
    const char *each = text + strspn(text, " ");
    bool negative = *each == '-';
    double value = 0, scale = 1;
    int digits = 0;
    for (each += negative; isdigit(*each); digits++)
        value = value * 10 + (*each++ - '0');
    if (*each == '.')
        for (each++; isdigit(*each); digits++, scale *= 10)
            value = value * 10 + (*each++ - '0');
    if (digits == 0 || digits > EXACT_DIGITS || isalpha(*each))
        return __real_strtod(text, end);
    if (end)
        *end = (char *)each;
    return (negative ? -value : value) / scale;
}

typedef int comparison(const void *, const void *);

static void merge_sort(void **items, size_t count, comparison *compare, void **spare) {
    if (count < 2)
        return;
    size_t half = count / 2, left = 0, right = half;
    merge_sort(items, half, compare, spare);
    merge_sort(items + half, count - half, compare, spare);
    for (size_t i = 0; i < half; i++)
        spare[i] = items[i];
    for (void **next = items; left < half; next++)
        *next = right == count || compare(&spare[left], &items[right]) <= 0 ? spare[left++] : items[right++];
}

void __real_qsort(void *, size_t, size_t, comparison *);

// Sorts pointers with less than half of libc's comparisons. The linker redirects qsort here.
void __wrap_qsort(void *items, size_t count, size_t size, comparison *compare) {
    void **spare = size == sizeof *spare ? malloc(count / 2 * size) : NULL;
    if (spare)
        merge_sort(items, count, compare, spare);
    else
        __real_qsort(items, count, size, compare);
    free(spare);
}
