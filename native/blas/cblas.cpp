// The CBLAS routines that numpy calls: gemm, gemv, syrk, dot and axpy. numpy validates the arguments.
#include "kernels.h"

namespace {

enum { ROW_MAJOR = 101, NO_TRANSPOSE = 111, CONJUGATE_TRANSPOSE = 113, UPPER = 121 };

template <class T> Factor<T> factor(int order, int transpose, const void *data, int leading) {
  bool swapped = (order == ROW_MAJOR) != (transpose != NO_TRANSPOSE);
  return {column_major((const T *)data, leading).transposed(swapped), transpose == CONJUGATE_TRANSPOSE};
}

template <class T> Matrix<T> as_column(Strided<T> vector, int count) { return {vector.data, vector.step, count * vector.step}; }

template <class T>
void cblas_gemm(int order, int transpose_a, int transpose_b, int m, int n, int k, T alpha, const void *a, int lda,
                const void *b, int ldb, T beta, void *c, int ldc) {
  auto result = factor<T>(order, NO_TRANSPOSE, c, ldc).matrix;
  scale(m, n, beta, result);
  add_product(m, n, k, alpha, factor<T>(order, transpose_a, a, lda), factor<T>(order, transpose_b, b, ldb), result);
}

template <class T>
void cblas_gemv(int order, int transpose, int m, int n, T alpha, const void *a, int lda, const void *x, int incx, T beta,
                void *y, int incy) {
  int rows = transpose == NO_TRANSPOSE ? m : n, columns = transpose == NO_TRANSPOSE ? n : m;
  auto result = blas_vector((T *)y, rows, incy);
  scale(rows, beta, result);
  Factor<T> vector = {as_column(blas_vector((const T *)x, columns, incx), columns), false};
  add_product(rows, 1, columns, alpha, factor<T>(order, transpose, a, lda), vector, as_column(result, rows));
}

template <class T> void add_square(int n, int k, T alpha, Matrix<T> a, Matrix<T> c) {
  gemm_lower(n, k, alpha, a, a.transposed(), c);
}

template <class T> void add_square(int n, int k, Complex<T> alpha, Matrix<Complex<T>> a, Matrix<Complex<T>> c) {
  for (int left = 0; left < 2; left++)
    for (int right = 0; right < 2; right++) {
      Complex<T> weight = alpha;
      for (int times = 0; times < left + right; times++) weight *= Complex<T>{0, 1};
      gemm_lower(n, k, weight.real, part(a, left), part(a, right).transposed(), part(c, 0));
      gemm_lower(n, k, weight.imag, part(a, left), part(a, right).transposed(), part(c, 1));
    }
}

template <class T>
void cblas_syrk(int order, int triangle, int transpose, int n, int k, T alpha, const void *a, int lda, T beta, void *c, int ldc) {
  auto lower = factor<T>(order, NO_TRANSPOSE, c, ldc).matrix.transposed(triangle == UPPER);
  scale_lower(n, beta, lower);
  add_square(n, k, alpha, factor<T>(order, transpose, a, lda).matrix, lower);
}

template <class T> void complex_dot(int n, const void *x, int incx, const void *y, int incy, bool conjugate, void *result) {
  auto left = as_column(blas_vector((const Complex<T> *)x, n, incx), n), right = as_column(blas_vector((const Complex<T> *)y, n, incy), n);
  auto parts = [&](int of_x, int of_y) { return dot(n, part(left, of_x).column(0), part(right, of_y).column(0)); };
  T sign = conjugate ? -1 : 1;
  *(Complex<T> *)result = Complex<T>{parts(0, 0) - sign * parts(1, 1), parts(0, 1) + sign * parts(1, 0)};
}

template <class T> void complex_axpy(int n, T alpha, const void *x, int incx, void *y, int incy) {
  auto from = blas_vector((const T *)x, n, incx), to = blas_vector((T *)y, n, incy);
  for (int i = 0; i < n; i++) to[i] += alpha * from[i];
}

}  // namespace

// Real routines take their scalars by value, and complex ones by address.
#define MATRIX_ROUTINES(prefix, T, Scalar, VALUE)                                                                       \
  void cblas_##prefix##gemm(int order, int transpose_a, int transpose_b, int m, int n, int k, Scalar alpha,             \
                            const void *a, int lda, const void *b, int ldb, Scalar beta, void *c, int ldc) {            \
    cblas_gemm<T>(order, transpose_a, transpose_b, m, n, k, VALUE alpha, a, lda, b, ldb, VALUE beta, c, ldc);           \
  }                                                                                                                     \
  void cblas_##prefix##gemv(int order, int transpose, int m, int n, Scalar alpha, const void *a, int lda,               \
                            const void *x, int incx, Scalar beta, void *y, int incy) {                                  \
    cblas_gemv<T>(order, transpose, m, n, VALUE alpha, a, lda, x, incx, VALUE beta, y, incy);                           \
  }                                                                                                                     \
  void cblas_##prefix##syrk(int order, int triangle, int transpose, int n, int k, Scalar alpha, const void *a, int lda, \
                            Scalar beta, void *c, int ldc) {                                                            \
    cblas_syrk<T>(order, triangle, transpose, n, k, VALUE alpha, a, lda, VALUE beta, c, ldc);                           \
  }

#define ROUTINES(real, complex, T)                                                                          \
  MATRIX_ROUTINES(real, T, T, )                                                                             \
  MATRIX_ROUTINES(complex, Complex<T>, const Complex<T> *, *)                                               \
  T cblas_##real##dot(int n, const T *x, int incx, const T *y, int incy) {                                  \
    return dot(n, blas_vector(x, n, incx), blas_vector(y, n, incy));                                        \
  }                                                                                                         \
  void cblas_##real##axpy(int n, T alpha, const T *x, int incx, T *y, int incy) {                           \
    axpy(n, alpha, blas_vector(x, n, incx), blas_vector(y, n, incy));                                       \
  }                                                                                                         \
  void cblas_##complex##dotu_sub(int n, const void *x, int incx, const void *y, int incy, void *result) {   \
    complex_dot<T>(n, x, incx, y, incy, false, result);                                                     \
  }                                                                                                         \
  void cblas_##complex##dotc_sub(int n, const void *x, int incx, const void *y, int incy, void *result) {   \
    complex_dot<T>(n, x, incx, y, incy, true, result);                                                      \
  }                                                                                                         \
  void cblas_##complex##axpy(int n, const void *alpha, const void *x, int incx, void *y, int incy) {        \
    complex_axpy(n, *(const Complex<T> *)alpha, x, incx, y, incy);                                          \
  }

extern "C" {
ROUTINES(s, c, float)
ROUTINES(d, z, double)
}
