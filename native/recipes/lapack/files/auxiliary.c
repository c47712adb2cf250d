// The routines of LAPACK that f2c cannot translate, and Fortran 90's MAXLOC.
#include <float.h>
#include <stdio.h>

#include "intrinsics.h"

#undef lsame_

logical lsame_(char *a, char *b) { return same_letter(*a, *b); }

// The reference version stops the program. OpenBLAS prints this message and returns, and scipy then raises an
// exception for the negative `info`.
static void report(const char *routine, int length, int position) {
  printf(" ** On entry to %-6.*s parameter number %2d had an illegal value\n", length, routine, position);
  fflush(stdout);
}

void xerbla_(const char *routine, integer *position) { report(routine, strlen(routine), *position); }
void xerbla_array_(char *routine, integer *length, integer *position) { report(routine, *length, *position); }

char chla_transtype_(integer *code) { return *code >= 111 && *code <= 113 ? "NTC"[*code - 111] : 'X'; }

#define ROUTINES(T, LIMIT, lamch, lamc3, maxloc)                             \
  T lamch(char *name) {                                                      \
    switch (*name & ~0x20) {                                                 \
      case 'E': return LIMIT##_EPSILON / 2;                                  \
      case 'P': return LIMIT##_EPSILON;                                      \
      case 'S': case 'U': return LIMIT##_MIN;                                \
      case 'O': return LIMIT##_MAX;                                          \
      case 'B': return FLT_RADIX;                                            \
      case 'N': return LIMIT##_MANT_DIG;                                     \
      case 'R': return 1;                                                    \
      case 'M': return LIMIT##_MIN_EXP;                                      \
      case 'L': return LIMIT##_MAX_EXP;                                      \
      default: return 0;                                                     \
    }                                                                        \
  }                                                                          \
  T lamc3(T *a, T *b) { return *a + *b; }                                    \
  integer maxloc(T *values, integer *count) {                                \
    int best = 0;                                                            \
    for (int i = 1; i < *count; i++)                                         \
      if (values[i] > values[best] || (isnan(values[best]) && !isnan(values[i]))) best = i; \
    return *count > 0 ? best + 1 : 0;                                        \
  }

ROUTINES(real, FLT, slamch_, slamc3_, maxlocs_)
ROUTINES(doublereal, DBL, dlamch_, dlamc3_, maxlocd_)
