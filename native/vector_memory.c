// Functions that compare and search memory with vectors. They replace those of the interpreter's libc.
#include <stddef.h>
#include <stdint.h>
#include <wasm_simd128.h>

enum { VECTOR = sizeof(v128_t), BLOCK = 4 * VECTOR };

#define OR_OF_BLOCK(each) (each(0) | each(VECTOR) | each(2 * VECTOR) | each(3 * VECTOR))
#define DIFFERENCES(at) (wasm_v128_load(left + at) ^ wasm_v128_load(right + at))
#define MATCHES(at) wasm_i8x16_eq(wasm_v128_load(each + at), wasm_i8x16_splat(byte))
#define WIDE_MATCHES(at) wasm_i32x4_eq(wasm_v128_load((const char *)each + at), wasm_i32x4_splat(wanted))

// Reads nothing beyond `size`. Like libc, it returns the difference of the first unequal bytes.
int optimized_memcmp(const unsigned char *left, const unsigned char *right, size_t size) {
    if (size >= VECTOR) {
        while (size >= BLOCK && !wasm_v128_any_true(OR_OF_BLOCK(DIFFERENCES)))
            left += BLOCK, right += BLOCK, size -= BLOCK;
        for (; size >= VECTOR; left += VECTOR, right += VECTOR, size -= VECTOR) {
            unsigned unequal = wasm_i8x16_bitmask(wasm_i8x16_ne(wasm_v128_load(left), wasm_v128_load(right)));
            if (unequal)
                return left[__builtin_ctz(unequal)] - right[__builtin_ctz(unequal)];
        }
    }
    for (; size; left++, right++, size--)
        if (*left != *right)
            return *left - *right;
    return 0;
}

// Callers such as strnlen may pass a size beyond the end of the memory, if they know that the byte is there.
// So vectors and blocks are aligned, which keeps each within the page of its first byte.
const void *optimized_memchr(const unsigned char *each, int byte, size_t size) {
    while (size) {
        if ((uintptr_t)each % BLOCK == 0)
            while (size > BLOCK && !wasm_i8x16_bitmask(OR_OF_BLOCK(MATCHES)))
                each += BLOCK, size -= BLOCK;
        int skipped = (uintptr_t)each % VECTOR;
        unsigned found = wasm_i8x16_bitmask(MATCHES(-skipped)) >> skipped, step = VECTOR - skipped;
        if (found)
            return (size_t)__builtin_ctz(found) < size ? each + __builtin_ctz(found) : NULL;
        size -= step < size ? step : size;
        each += step;
    }
    return NULL;
}

// Reads nothing beyond `size`.
const void *optimized_memrchr(const unsigned char *start, int byte, size_t size) {
    const unsigned char *each;
    while (size >= BLOCK && (each = start + size - BLOCK, !wasm_i8x16_bitmask(OR_OF_BLOCK(MATCHES))))
        size -= BLOCK;
    for (; size >= VECTOR; size -= VECTOR) {
        each = start + size - VECTOR;
        unsigned found = wasm_i8x16_bitmask(MATCHES(0));
        if (found)
            return each + 31 - __builtin_clz(found);
    }
    while (size--)
        if (start[size] == (unsigned char)byte)
            return start + size;
    return NULL;
}

// CPython searches with this in strings that have a character above U+FFFF. Reads nothing beyond `count`.
const wchar_t *optimized_wmemchr(const wchar_t *each, wchar_t wanted, size_t count) {
    while (count >= BLOCK / sizeof wanted && !wasm_i8x16_bitmask(OR_OF_BLOCK(WIDE_MATCHES)))
        each += BLOCK / sizeof wanted, count -= BLOCK / sizeof wanted;
    for (; count; each++, count--)
        if (*each == wanted)
            return each;
    return NULL;
}
