/* C++ exceptions and Rust panics in modules whose exception handling instructions have been removed.
   Each one prints a message on standard error, and aborts the program. */
#include <stdio.h>
#include <stdlib.h>

struct type_info {
  const void *functions;
  const char *name;
};

static _Noreturn void end(const char *what, const char *name) {
  fprintf(stderr, "native code has thrown %s%s, which cannot be caught here\n", what, name);
  fflush(stderr);
  abort();
}

void *__wasm_lpad_context[4];

void *__cxa_allocate_exception(size_t size) { return calloc(1, size + 128); }
void __cxa_free_exception(void *exception) { (void)exception; }
void __cxa_throw(void *exception, struct type_info *type, void *destroy) {
  (void)exception, (void)destroy;
  end("the C++ exception ", type->name);
}
void __cxa_rethrow(void) { end("a C++ exception", ""); }
void *__cxa_begin_catch(void *exception) { return exception; }
void __cxa_end_catch(void) {}
int _Unwind_CallPersonality(void *exception) { (void)exception; return 0; }
void _Unwind_DeleteException(void *exception) { (void)exception; }
int _Unwind_RaiseException(void *exception) { (void)exception; end("an exception or a panic", ""); }
