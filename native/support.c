/* Functions of Emscripten's libc that the interpreter's libc lacks, for native modules built with Emscripten. */
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

/* printf without floating-point numbers */
int fiprintf(FILE *file, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  int written = vfprintf(file, format, arguments);
  va_end(arguments);
  return written;
}

int siprintf(char *to, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  int written = vsprintf(to, format, arguments);
  va_end(arguments);
  return written;
}

int sniprintf(char *to, size_t size, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  int written = vsnprintf(to, size, format, arguments);
  va_end(arguments);
  return written;
}

/* long double has 128 bits: a sign, 15 bits of exponent, 112 of fraction */
union long_double {
  long double number;
  struct {
    uint64_t low, high;
  } bits;
};

int __signbitl(long double number) {
  union long_double it = {number};
  return it.bits.high >> 63;
}

int __fpclassifyl(long double number) {
  union long_double it = {number};
  int exponent = it.bits.high >> 48 & 0x7fff;
  int fraction = (it.bits.high << 16 | it.bits.low) != 0;
  if (exponent == 0) return fraction ? 3 : 2;      /* FP_SUBNORMAL, FP_ZERO */
  if (exponent == 0x7fff) return fraction ? 0 : 1; /* FP_NAN, FP_INFINITE */
  return 4;                                        /* FP_NORMAL */
}

/* A process never forks, and thread-local objects are shared by all threads and live until the process ends. */
int pthread_atfork(void (*prepare)(void), void (*parent)(void), void (*child)(void)) { return 0; }
int __cxa_thread_atexit(void (*destructor)(void *), void *object, void *library) { return 0; }
