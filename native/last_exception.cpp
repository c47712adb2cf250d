// Records the type of the exception that is being thrown, so that the host can report it if nothing catches it.
//
// WebAssembly has no search phase: the thrower cannot know whether a handler exists, and an uncaught exception
// ends the call from the host without running `std::terminate`. The host finds the record by its marker
// (`wasm/python/landmarks.py`).
#include <exception>
#include <typeinfo>

#include "cxa_exception.h"

using namespace __cxxabiv1;

static volatile struct {
  char marker[20];
  const char *type;  // the mangled name; null for a foreign exception, such as a Rust panic, and for longjmp
} last_exception = {"ww:last-exception:1", nullptr};

extern "C" {
// `support.py` gives these names to the functions of libunwind and libc that are wrapped here.
_Unwind_Reason_Code ww_raise_exception(_Unwind_Exception *exception);
void ww_longjmp(void *environment, int value);

_Unwind_Reason_Code _Unwind_RaiseException(_Unwind_Exception *exception) {
  bool is_cxx = __isOurExceptionClass(exception);
  // A destructor may throw and catch while another exception unwinds. Only the outer one can escape.
  if (std::uncaught_exceptions() <= is_cxx) {
    auto *header = reinterpret_cast<__cxa_exception *>(exception + 1) - 1;
    last_exception.type = is_cxx ? header->exceptionType->name() : nullptr;
  }
  return ww_raise_exception(exception);
}

void __wasm_longjmp(void *environment, int value) {
  if (!std::uncaught_exceptions()) last_exception.type = nullptr;
  ww_longjmp(environment, value);
}
}
