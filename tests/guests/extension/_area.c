// A native module for Python in wasm32-wasi. It declares what it uses of Python's stable ABI, so that
// no headers of a Python for WASI are needed.

typedef struct {
    int references;
    void *type;
} PyObject;

typedef PyObject *(*PyCFunction)(PyObject *, PyObject *);

typedef struct {
    const char *name;
    PyCFunction function;
    int flags;
    const char *doc;
} PyMethodDef;

typedef struct {
    PyObject base;
    PyObject *(*init)(void);
    int index;
    PyObject *copy;
    const char *name;
    const char *doc;
    int size;
    PyMethodDef *methods;
    void *slots, *traverse, *clear, *free;
} PyModuleDef;

enum { PYTHON_ABI_VERSION = 3, METH_VARARGS = 1, METH_NOARGS = 4 };

extern PyObject *PyModule_Create2(PyModuleDef *, int);
extern PyObject *PyLong_FromLong(long);
extern int PyArg_ParseTuple(PyObject *, const char *, ...);

static long calls = 0;

static PyObject *area(PyObject *self, PyObject *arguments) {
    int width, height;
    if (!PyArg_ParseTuple(arguments, "ii", &width, &height)) return 0;
    calls++;
    return PyLong_FromLong((long)width * height);
}

static PyObject *called(PyObject *self, PyObject *nothing) { return PyLong_FromLong(calls); }

extern void *fopen(const char *, const char *);
extern int fputc(int, void *), fseek(void *, long, int), fclose(void *);

// Writes "ab", replaces the first letter, and adds one at the end.
static PyObject *patch(PyObject *self, PyObject *nothing) {
    void *file = fopen("/tmp/patched", "w");
    fputc('a', file), fputc('b', file);
    fseek(file, 0, 0), fputc('A', file);
    fseek(file, 0, 2), fputc('c', file);
    return PyLong_FromLong(fclose(file));
}

static PyMethodDef methods[] = {
    {"patch", patch, METH_NOARGS, 0},
    {"area", area, METH_VARARGS, 0}, {"called", called, METH_NOARGS, 0}, {0, 0, 0, 0}};
static PyModuleDef module = {{1, 0}, 0, 0, 0, "_area", 0, -1, methods, 0, 0, 0, 0};

__attribute__((visibility("default"))) PyObject *PyInit__area(void) {
    return PyModule_Create2(&module, PYTHON_ABI_VERSION);
}
