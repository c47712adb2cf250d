/* The private functions of CPython 3.14 that the generated argument parsers of 3.13 call. */
#include "Python.h"

PyAPI_FUNC(void) _PyArg_BadArgument(const char *function, const char *name, const char *expected, PyObject *);
PyAPI_FUNC(int) _PyArg_CheckPositional(const char *function, Py_ssize_t given, Py_ssize_t min, Py_ssize_t max);
PyAPI_FUNC(int) _PyArg_NoKeywords(const char *function, PyObject *kwargs);
PyAPI_FUNC(int) _PyArg_NoPositional(const char *function, PyObject *args);
PyAPI_FUNC(PyObject *const *) _PyArg_UnpackKeywords(
    PyObject *const *args, Py_ssize_t nargs, PyObject *kwargs, PyObject *kwnames, struct _PyArg_Parser *parser,
    int minpos, int maxpos, int minkw, int varpos, PyObject **buffer);

/* 3.14 added the parameter `varpos`. */
#define _PyArg_UnpackKeywords(args, nargs, kwargs, kwnames, parser, minpos, maxpos, minkw, buffer) \
  _PyArg_UnpackKeywords(args, nargs, kwargs, kwnames, parser, minpos, maxpos, minkw, 0, buffer)
