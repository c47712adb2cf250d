// A secret hash of strings for each process, although processes start from an image with hashed dictionaries.
//
// Every string first gets a 64-bit SipHash-1-3 under a public key. Until the process has its secret, each
// such value is recorded, and is the string's hash. Afterwards a recorded value stays the hash, and any other
// one is hashed again under the secret. So equal strings always have equal hashes, no dictionary of the image
// changes, and outsiders can compute only the hashes of strings that they had no part in choosing.
//
// Source: Aumasson and Bernstein, "SipHash: a fast short-input PRF".
#include <Python.h>

typedef uint64_t Key[2];

// CPython's own keys. The last is the salt with which expat hashes the names in XML documents.
PyAPI_DATA(uint64_t) _Py_HashSecret[3];

// A set of values, with linear probing. The slot of no value is 0.
typedef struct {
    uint64_t *slots;
    size_t size, used;
} Table;

constexpr Key PUBLIC_KEY = {};
constexpr size_t FIRST_TABLE_SIZE = 512;

// All processes share the pages of `built`. A program's few strings would each make its process copy one.
static Table built, loaded;
static Key secret;
static bool has_secret;

#define ROTATE __builtin_rotateleft64
#define ROUND() \
    (a += b, c += d, b = ROTATE(b, 13) ^ a, d = ROTATE(d, 16) ^ c, a = ROTATE(a, 32), \
     c += b, a += d, b = ROTATE(b, 17) ^ c, d = ROTATE(d, 21) ^ a, c = ROTATE(c, 32))

[[gnu::always_inline]] static inline uint64_t siphash13(const Key key, const void *content, size_t size) {
    uint64_t a = key[0] ^ 0x736f6d6570736575, b = key[1] ^ 0x646f72616e646f6d;
    uint64_t c = key[0] ^ 0x6c7967656e657261, d = key[1] ^ 0x7465646279746573;
    uint64_t word, last = (uint64_t)size << 56;
    const unsigned char *next = content;
    for (; size >= sizeof word; next += sizeof word, size -= sizeof word) {
        memcpy(&word, next, sizeof word);
        d ^= word, ROUND(), a ^= word;
    }
    while (size--)
        last |= (uint64_t)next[size] << 8 * size;
    d ^= last, ROUND(), a ^= last;
    c ^= 0xff, ROUND(), ROUND(), ROUND();
    return a ^ b ^ c ^ d;
}

// Returns the slot that has a value, or else the empty one into which it belongs.
static inline uint64_t *slot_of(const Table *table, uint64_t value) {
    size_t at = value >> 32;
    while (table->slots[at &= table->size - 1] && table->slots[at] != value)
        at++;
    return &table->slots[at];
}

static Table new_table(size_t size, size_t used) {
    Table table = {calloc(size, sizeof *table.slots), size, used};
    if (!table.slots)
        __builtin_trap();  // a hash cannot fail
    return table;
}

[[gnu::noinline]] static void grow(Table *table) {
    Table old = *table;
    *table = new_table(2 * old.size, old.used);
    for (size_t at = 0; at < old.size; at++)
        if (old.slots[at])
            *slot_of(table, old.slots[at]) = old.slots[at];
    free(old.slots);
}

static Py_hash_t hash_string(const void *content, Py_ssize_t size) {
    uint64_t value = siphash13(PUBLIC_KEY, content, size) | 1ull << 63, *slot;
    if (*slot_of(&built, value) || *(slot = slot_of(&loaded, value)))
        return value;
    if (has_secret)
        return siphash13(secret, &value, sizeof value);
    *slot = value;
    if (++loaded.used > loaded.size / 4 * 3)
        grow(&loaded);
    return value;
}

// This runs before Python starts.
[[gnu::constructor]] static void install(void) {
    built = new_table(1, 0);
    loaded = new_table(FIRST_TABLE_SIZE, 0);
    const PyHash_FuncDef definition = {hash_string, "siphash13", 64, 128};
    memcpy(PyHash_GetFuncDef(), &definition, sizeof definition);
}

static PyObject *end_build(PyObject *, PyObject *) {
    if (!built.used) {
        built = loaded;
        loaded = new_table(FIRST_TABLE_SIZE, 0);
    }
    Py_RETURN_NONE;
}

static PyObject *set_secret(PyObject *, PyObject *seed) {
    char *content;
    Py_ssize_t size;
    if (PyBytes_AsStringAndSize(seed, &content, &size) < 0)
        return nullptr;
    if (!has_secret) {  // another one would hide the keys of existing dictionaries
        uint64_t words[3];
        for (uint64_t n = 0; n < 3; n++)
            words[n] = siphash13((Key){1, n}, content, size);
        memcpy(secret, words, sizeof secret);
        _Py_HashSecret[2] = words[2];
        has_secret = true;
    }
    Py_RETURN_NONE;
}

static PyMethodDef functions[] = {
    {"end_build", end_build, METH_NOARGS, "Record further strings apart from those of the build."},
    {"set_secret", set_secret, METH_O, "Derive the secret from bytes. Later calls have no effect."},
    {},
};
static PyModuleDef module = {PyModuleDef_HEAD_INIT, .m_name = "_optimized", .m_methods = functions};

PyMODINIT_FUNC PyInit__optimized(void) {
    return PyModuleDef_Init(&module);
}
