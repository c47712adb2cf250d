// A native module for Python that uses C++ exceptions, longjmp and a weak symbol. With -DSTREAMS, it also needs
// the larger part of libc++. It declares what it uses of Python's stable ABI, as `_area.c` does.
#include <setjmp.h>
#include <stdlib.h>

#include <exception>
#include <stdexcept>
#include <string>
#ifdef STREAMS
#include <sstream>
#endif

struct Method { const char *name; void *(*function)(void *, void *); int flags; const char *doc; };
struct Module { int references; void *head[4]; const char *name, *doc; int size; Method *methods; void *rest[4]; };
enum { PYTHON_ABI_VERSION = 3, METH_O = 8 };

extern "C" {
void *PyModule_Create2(Module *, int);
void *PyUnicode_FromString(const char *);
const char *PyUnicode_AsUTF8(void *);
int defined_nowhere() __attribute__((weak));
}

static int destroyed;
struct Counted { ~Counted() { destroyed++; } };
struct CatchesInDestructor { ~CatchesInDestructor() { try { throw 1.5; } catch (double) {} } };
struct OwnError : std::runtime_error { using runtime_error::runtime_error; };

static jmp_buf target;
static int jump_back(const void *, const void *) { longjmp(target, 5); }

[[gnu::noinline]] static int jump_through_libc() {
  int numbers[] = {2, 1};
  if (int value = setjmp(target)) return value;
  qsort(numbers, 2, sizeof(int), jump_back);
  return 0;
}

[[gnu::noinline]] static std::string attempt(const std::string &what) {
  Counted counted;
  if (what == "own") throw OwnError("own error");
  if (what == "library") return std::to_string(std::stoi("tea"));
  if (what == "memory") return std::string(1u << 30, 'x');
  if (what == "longjmp") return std::to_string(jump_through_libc());
  if (what == "weak") return defined_nowhere ? std::to_string(defined_nowhere()) : "null";
  if (what == "stored") std::rethrow_exception(std::make_exception_ptr(OwnError("stored error")));
#ifdef STREAMS
  if (what == "streams") return (std::ostringstream() << 1.5 << ' ' << std::hex << 255).str();
#endif
  return "unknown";
}

static void *caught(void *, void *what) {
  std::string outcome;
  destroyed = 0;
  try {
    outcome = attempt(PyUnicode_AsUTF8(what));
  } catch (const std::logic_error &error) {
    outcome = std::string("logic: ") + error.what();
  } catch (const std::exception &error) {
    outcome = error.what();
  }
  return PyUnicode_FromString(destroyed == 1 ? outcome.c_str() : "the destructor did not run once");
}

static void *uncaught(void *, void *what) {
  CatchesInDestructor inner;
  return PyUnicode_FromString(attempt(PyUnicode_AsUTF8(what)).c_str());
}

static Method methods[] = {{"caught", caught, METH_O}, {"uncaught", uncaught, METH_O}, {}};
static Module definition = {1, {}, "_throwing", nullptr, -1, methods};

extern "C" __attribute__((visibility("default"))) void *PyInit__throwing() {
  return PyModule_Create2(&definition, PYTHON_ABI_VERSION);
}
