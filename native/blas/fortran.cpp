// Faster replacements for the reference BLAS routines in which LAPACK spends its time: gemm for all four types,
// and trsm, trmm, syrk, syr2k, gemv, symv and ger for real numbers.
//
// WebAssembly traps on a call with another signature, so these must match their callers exactly. They follow
// numpy's `lapack_lite`: an `int` result, and no hidden string lengths. Define FORTRAN_VOID for `void` results.
#include "kernels.h"

#ifdef FORTRAN_VOID
typedef void Result;
#else
typedef int Result;
#endif
typedef const char *Option;
typedef const int *Int;

extern "C" Result xerbla_(const char *routine, int *position);

namespace {

bool is(Option option, char letter) { return (*option & ~0x20) == letter; }
bool is_transpose(Option option) { return is(option, 'N') || is(option, 'T') || is(option, 'C'); }
bool is_triangle(Option option) { return is(option, 'U') || is(option, 'L'); }
bool fits(Int leading, int rows) { return *leading >= rows && *leading >= 1; }

struct Check {
  int position;
  bool passed;
};

// Report the first invalid argument by its position, as the reference BLAS does.
template <int COUNT> bool valid(const char *routine, const Check (&checks)[COUNT]) {
  for (Check check : checks)
    if (!check.passed) return xerbla_(routine, &check.position), false;
  return true;
}

template <class T> Factor<T> factor(Option transpose, const T *data, Int leading) {
  return {column_major(data, *leading).transposed(!is(transpose, 'N')), is(transpose, 'C')};
}

template <class T>
void fortran_gemm(const char *routine, Option transpose_a, Option transpose_b, Int m, Int n, Int k, const T *alpha, const T *a,
                  Int lda, const T *b, Int ldb, const T *beta, T *c, Int ldc) {
  if (!valid(routine, {{1, is_transpose(transpose_a)}, {2, is_transpose(transpose_b)}, {3, *m >= 0}, {4, *n >= 0}, {5, *k >= 0},
                       {8, fits(lda, is(transpose_a, 'N') ? *m : *k)}, {10, fits(ldb, is(transpose_b, 'N') ? *k : *n)},
                       {13, fits(ldc, *m)}}))
    return;
  scale(*m, *n, *beta, column_major(c, *ldc));
  add_product(*m, *n, *k, *alpha, factor(transpose_a, a, lda), factor(transpose_b, b, ldb), column_major(c, *ldc));
}

// trsm and trmm. All their variants reduce to a lower triangle on the left.
template <class T>
void triangular(const char *routine, void (*lower_left)(int, int, bool, Matrix<T>, Matrix<T>), Option side, Option triangle,
                Option transpose, Option diagonal, Int m, Int n, const T *alpha, const T *a, Int lda, T *b, Int ldb) {
  bool right = is(side, 'R');
  int size = right ? *n : *m;
  if (!valid(routine, {{1, right || is(side, 'L')}, {2, is_triangle(triangle)}, {3, is_transpose(transpose)},
                       {4, is(diagonal, 'U') || is(diagonal, 'N')}, {5, *m >= 0}, {6, *n >= 0}, {9, fits(lda, size)},
                       {11, fits(ldb, *m)}}))
    return;
  scale(*m, *n, *alpha, column_major(b, *ldb));
  if (*m == 0 || *n == 0 || *alpha == 0) return;
  bool transposed = is(transpose, 'N') == right;
  auto left = column_major(a, *lda).transposed(transposed), other = column_major(b, *ldb).transposed(right);
  if (is(triangle, 'U') != transposed) left = left.reversed(size), other = other.rows_reversed(size);
  lower_left(size, right ? *m : *n, is(diagonal, 'U'), left, other);
}

// syr2k, or syrk if `ldb` is null.
template <class T>
void rank_update(const char *routine, Option triangle, Option transpose, Int n, Int k, const T *alpha, const T *a, Int lda,
                 const T *b, Int ldb, const T *beta, T *c, Int ldc) {
  int rows = is(transpose, 'N') ? *n : *k;
  if (!valid(routine, {{1, is_triangle(triangle)}, {2, is_transpose(transpose)}, {3, *n >= 0}, {4, *k >= 0}, {7, fits(lda, rows)},
                       {9, !ldb || fits(ldb, rows)}, {ldb ? 12 : 10, fits(ldc, *n)}}))
    return;
  auto lower = column_major(c, *ldc).transposed(is(triangle, 'U'));
  auto first = factor(transpose, a, lda).matrix, second = ldb ? factor(transpose, b, ldb).matrix : first;
  scale_lower(*n, *beta, lower);
  gemm_lower(*n, *k, *alpha, first, second.transposed(), lower);
  if (ldb) gemm_lower(*n, *k, *alpha, second, first.transposed(), lower);
}

template <class T>
void fortran_gemv(const char *routine, Option transpose, Int m, Int n, const T *alpha, const T *a, Int lda, const T *x, Int incx,
                  const T *beta, T *y, Int incy) {
  if (!valid(routine, {{1, is_transpose(transpose)}, {2, *m >= 0}, {3, *n >= 0}, {6, fits(lda, *m)}, {8, *incx != 0}, {11, *incy != 0}}))
    return;
  if (*m == 0 || *n == 0) return;  // unlike gemm, the reference does not scale y in this case
  int rows = is(transpose, 'N') ? *m : *n, columns = is(transpose, 'N') ? *n : *m;
  auto result = blas_vector(y, rows, *incy);
  scale(rows, *beta, result);
  if (*alpha != 0) gemv(rows, columns, *alpha, factor(transpose, a, lda).matrix, blas_vector(x, columns, *incx), result);
}

template <class T>
void symv(const char *routine, Option triangle, Int n, const T *alpha, const T *a, Int lda, const T *x, Int incx, const T *beta, T *y,
          Int incy) {
  if (!valid(routine, {{1, is_triangle(triangle)}, {2, *n >= 0}, {5, fits(lda, *n)}, {7, *incx != 0}, {10, *incy != 0}})) return;
  auto from = blas_vector(x, *n, *incx), to = blas_vector(y, *n, *incy);
  scale(*n, *beta, to);
  for (int j = 0; j < *n && *alpha != 0; j++) {
    // The stored part of column j also stands for row j.
    int first = is(triangle, 'U') ? 0 : j + 1, count = is(triangle, 'U') ? j : *n - first;
    auto column = column_major(a, *lda).column(j);
    axpy(count, *alpha * from[j], column.from(first), to.from(first));
    to[j] += *alpha * (column[j] * from[j] + dot(count, column.from(first), from.from(first)));
  }
}

template <class T> void ger(const char *routine, Int m, Int n, const T *alpha, const T *x, Int incx, const T *y, Int incy, T *a, Int lda) {
  if (!valid(routine, {{1, *m >= 0}, {2, *n >= 0}, {5, *incx != 0}, {7, *incy != 0}, {9, fits(lda, *m)}})) return;
  for (int j = 0; j < *n && *alpha != 0; j++)
    axpy(*m, *alpha * blas_vector(y, *n, *incy)[j], blas_vector(x, *m, *incx), column_major(a, *lda).column(j));
}

}  // namespace

#define GEMM(prefix, PREFIX, T)                                                                                          \
  Result prefix##gemm_(Option transpose_a, Option transpose_b, Int m, Int n, Int k, const T *alpha, const T *a, Int lda, \
                       const T *b, Int ldb, const T *beta, T *c, Int ldc) {                                              \
    return fortran_gemm(PREFIX "GEMM ", transpose_a, transpose_b, m, n, k, alpha, a, lda, b, ldb, beta, c, ldc), Result(); \
  }

#define TRIANGULAR(name, NAME, T, lower_left)                                                                            \
  Result name(Option side, Option triangle, Option transpose, Option diagonal, Int m, Int n, const T *alpha, const T *a, \
              Int lda, T *b, Int ldb) {                                                                                  \
    return triangular(NAME, lower_left<T>, side, triangle, transpose, diagonal, m, n, alpha, a, lda, b, ldb), Result();  \
  }

#define REAL_ROUTINES(prefix, PREFIX, T)                                                                                 \
  GEMM(prefix, PREFIX, T)                                                                                                \
  TRIANGULAR(prefix##trsm_, PREFIX "TRSM ", T, solve_lower)                                                              \
  TRIANGULAR(prefix##trmm_, PREFIX "TRMM ", T, multiply_lower)                                                           \
  Result prefix##syrk_(Option triangle, Option transpose, Int n, Int k, const T *alpha, const T *a, Int lda,             \
                       const T *beta, T *c, Int ldc) {                                                                   \
    return rank_update<T>(PREFIX "SYRK ", triangle, transpose, n, k, alpha, a, lda, nullptr, nullptr, beta, c, ldc), Result(); \
  }                                                                                                                      \
  Result prefix##syr2k_(Option triangle, Option transpose, Int n, Int k, const T *alpha, const T *a, Int lda,            \
                        const T *b, Int ldb, const T *beta, T *c, Int ldc) {                                             \
    return rank_update(PREFIX "SYR2K", triangle, transpose, n, k, alpha, a, lda, b, ldb, beta, c, ldc), Result();        \
  }                                                                                                                      \
  Result prefix##gemv_(Option transpose, Int m, Int n, const T *alpha, const T *a, Int lda, const T *x, Int incx,        \
                       const T *beta, T *y, Int incy) {                                                                  \
    return fortran_gemv(PREFIX "GEMV ", transpose, m, n, alpha, a, lda, x, incx, beta, y, incy), Result();               \
  }                                                                                                                      \
  Result prefix##symv_(Option triangle, Int n, const T *alpha, const T *a, Int lda, const T *x, Int incx, const T *beta, \
                       T *y, Int incy) {                                                                                 \
    return symv(PREFIX "SYMV ", triangle, n, alpha, a, lda, x, incx, beta, y, incy), Result();                           \
  }                                                                                                                      \
  Result prefix##ger_(Int m, Int n, const T *alpha, const T *x, Int incx, const T *y, Int incy, T *a, Int lda) {         \
    return ger(PREFIX "GER  ", m, n, alpha, x, incx, y, incy, a, lda), Result();                                         \
  }

extern "C" {
REAL_ROUTINES(s, "S", float)
REAL_ROUTINES(d, "D", double)
GEMM(c, "C", Complex<float>)
GEMM(z, "Z", Complex<double>)
}
