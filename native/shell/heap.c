// SPDX-License-Identifier: MIT
// malloc with a compact heap. libc's own grows the memory by 64 KiB for each size class, which would make
// every start and every fork several times as expensive.
//
// Blocks are cut from the end of the heap, and reused through one free list for each size class.
// The word before a block holds its size, including that word.
#include "layer.h"

#define ALIGNMENT 16
#define HEADER sizeof(size_t)
#define PAGE_BYTES 65536
#define MAX_BYTES (1u << 31)
#define CLASSES_PER_DOUBLING 8

extern char __heap_base;
static char *next_block = &__heap_base + ALIGNMENT;
static void *free_lists[33 * CLASSES_PER_DOUBLING];

char *ww_heap_end(void) { return next_block; }

static size_t *size_of(void *block) { return (size_t *)block - 1; }

static int log2_of(size_t size) { return 31 - __builtin_clz(size); }

static size_t class_size(size_t wanted) {
    size_t size = wanted + HEADER, step = ((size_t)1 << log2_of(size)) / CLASSES_PER_DOUBLING;
    step = step < ALIGNMENT ? ALIGNMENT : step;
    return (size + step - 1) & -step;
}

static void **free_list(size_t size) {
    int doubling = log2_of(size);
    return &free_lists[doubling * CLASSES_PER_DOUBLING + (size >> (doubling - log2_of(CLASSES_PER_DOUBLING)))];
}

static void *out_of_memory(void) {
    errno = ENOMEM;
    return NULL;
}

// Makes `block` the heap's last block, with the given size.
static void *place_last(char *block, size_t size) {
    uint64_t end = (uint64_t)(uintptr_t)block + size;
    size_t pages = __builtin_wasm_memory_size(0), needed = end / PAGE_BYTES + 1;
    // Growing is slow, so it leaves some room if the limit allows that.
    if (needed > pages && __builtin_wasm_memory_grow(0, needed - pages + pages / 8) == SIZE_MAX &&
        __builtin_wasm_memory_grow(0, needed - pages) == SIZE_MAX)
        return out_of_memory();
    next_block = block + size;
    *size_of(block) = size;
    return block;
}

void *malloc(size_t wanted) {
    if (wanted > MAX_BYTES)
        return out_of_memory();
    size_t size = class_size(wanted);
    void **list = free_list(size), *block = *list;
    if (!block)
        return place_last(next_block, size);
    *list = *(void **)block;
    return block;
}

static bool is_last(char *block) { return block + *size_of(block) == next_block; }

void free(void *block) {
    if (!block)
        return;
    if (is_last(block)) {
        next_block = block;
        return;
    }
    void **list = free_list(*size_of(block));
    *(void **)block = *list;
    *list = block;
}

void *realloc(void *block, size_t wanted) {
    if (!block || wanted > MAX_BYTES)
        return malloc(wanted);
    size_t capacity = *size_of(block) - HEADER;
    if (wanted <= capacity && wanted >= capacity / 4)
        return block;
    // If a free block fits, it is taken. Otherwise a loop that grows and frees blocks would never reuse one.
    size_t size = class_size(wanted);
    if (is_last(block) && !*free_list(size))
        return place_last(block, size);
    // Blocks are never merged, so one that grew in small steps would leave many times its size behind.
    bool grows_slowly = wanted > capacity && wanted / 2 < capacity && !*free_list(size);
    void *moved = (grows_slowly ? malloc(2 * capacity) : NULL) ?: malloc(wanted);
    if (moved) {
        memcpy(moved, block, wanted < capacity ? wanted : capacity);
        free(block);
    }
    return moved;
}

void *reallocarray(void *block, size_t count, size_t size) {
    return __builtin_mul_overflow(count, size, &size) ? out_of_memory() : realloc(block, size);
}

void *calloc(size_t count, size_t size) {
    void *block = reallocarray(NULL, count, size);
    return block ? memset(block, 0, count * size) : NULL;
}
