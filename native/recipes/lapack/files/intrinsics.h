// The types and intrinsic functions that f2c's output expects, and the routines of auxiliary.c.
//
// This replaces f2c.h and libf2c, whose functions could not be inlined. Where the Fortran standard leaves a
// choice, such as for the sign of zero, these follow gfortran.
#pragma once

#include <math.h>
#include <string.h>

typedef int integer, logical, ftnlen;
typedef float real;
typedef double doublereal;
typedef char *address;
typedef struct { real r, i; } complex;
typedef struct { doublereal r, i; } doublecomplex;
typedef logical (*L_fp)();

#define TRUE_ 1
#define FALSE_ 0
#define abs(x) _Generic((x), float: __builtin_fabsf, double: __builtin_fabs, int: __builtin_abs)(x)
#define min(a, b) ((a) <= (b) ? (a) : (b))
#define max(a, b) ((a) >= (b) ? (a) : (b))
#define dabs abs
#define dmin min
#define dmax max

#define INTRINSICS(T, Complex, r_, c_, pow_real, pow_complex, f)                                     \
  static inline T r_##sign(T *size, T *sign) { return copysign##f(*size, *sign); }                   \
  static inline T r_##lg10(T *x) { return log10##f(*x); }                                            \
  static inline T r_##imag(Complex *z) { return z->i; }                                              \
  static inline void r_##cnjg(Complex *out, Complex *z) { *out = (Complex){z->r, -z->i}; }           \
  static inline T c_##abs(Complex *z) { return hypot##f(z->r, z->i); }                               \
  static inline void c_##sqrt(Complex *out, Complex *z) {                                            \
    __auto_type root = __builtin_csqrt##f(__builtin_complex(z->r, z->i));                            \
    *out = (Complex){__real__ root, __imag__ root};                                                  \
  }                                                                                                  \
  static inline void c_##exp(Complex *out, Complex *z) {                                             \
    *out = (Complex){exp##f(z->r) * cos##f(z->i), exp##f(z->r) * sin##f(z->i)};                      \
  }                                                                                                  \
  /* Smith's method: squaring the divisor could overflow. */                                         \
  static inline void c_##div(Complex *out, Complex *a, Complex *b) {                                 \
    if (abs(b->r) < abs(b->i)) {                                                                     \
      T ratio = b->r / b->i, divisor = b->r * ratio + b->i;                                          \
      *out = (Complex){(a->r * ratio + a->i) / divisor, (a->i * ratio - a->r) / divisor};            \
    } else {                                                                                         \
      T ratio = b->i / b->r, divisor = b->i * ratio + b->r;                                          \
      *out = (Complex){(a->i * ratio + a->r) / divisor, (a->i - a->r * ratio) / divisor};            \
    }                                                                                                \
  }                                                                                                  \
  static inline T pow_real(T *base, integer *exponent) { return pow(*base, *exponent); }             \
  static inline void pow_complex(Complex *out, Complex *base, integer *exponent) {                   \
    Complex result = {1, 0}, factor = *base;                                                         \
    if (*exponent < 0) c_##div(&factor, &result, base);                                              \
    for (int count = abs(*exponent); count > 0; count--)                                             \
      result = (Complex){result.r * factor.r - result.i * factor.i, result.r * factor.i + result.i * factor.r}; \
    *out = result;                                                                                   \
  }

INTRINSICS(real, complex, r_, c_, pow_ri, pow_ci, f)
INTRINSICS(doublereal, doublecomplex, d_, z_, pow_di, pow_zi, )

static inline doublereal pow_dd(doublereal *base, doublereal *exponent) { return pow(*base, *exponent); }
static inline integer pow_ii(integer *base, integer *exponent) { return pow(*base, *exponent); }
static inline integer i_nint(real *x) { return roundf(*x); }
static inline integer i_dnnt(doublereal *x) { return round(*x); }

// Fortran strings have a length instead of a terminator, and are padded with blanks.

static inline integer i_len(char *text, ftnlen length) { return length; }

static inline void s_copy(char *to, char *from, ftnlen to_length, ftnlen from_length) {
  for (int i = 0; i < to_length; i++) to[i] = i < from_length ? from[i] : ' ';
}

static inline integer s_cmp(char *a, char *b, ftnlen a_length, ftnlen b_length) {
  for (int i = 0; i < max(a_length, b_length); i++) {
    int difference = (i < a_length ? a[i] : ' ') - (i < b_length ? b[i] : ' ');
    if (difference) return difference;
  }
  return 0;
}

static inline void s_cat(char *to, char **parts, integer *lengths, integer *count, ftnlen length) {
  for (int i = 0, used = 0; i < *count && used < length; used += lengths[i++])
    s_copy(to + used, parts[i], length - used, lengths[i]);
}

static inline logical same_letter(char a, char b) { return (a | 0x20) == (b | 0x20); }

void xerbla_(const char *routine, integer *position);
real slamch_(char *name);
doublereal dlamch_(char *name);
real slamc3_(real *a, real *b);
doublereal dlamc3_(doublereal *a, doublereal *b);
integer maxlocs_(real *values, integer *count);
integer maxlocd_(doublereal *values, integer *count);

#define lsame_(a, b, ...) same_letter(*(a), *(b))
#define xerbla_(routine, position, ...) xerbla_(routine, position)
#define slamch_(name, ...) slamch_(name)
#define dlamch_(name, ...) dlamch_(name)
