// Dense linear algebra for float and double, with 128-bit SIMD.
//
// `cblas.cpp` (for numpy) and `fortran.cpp` (for LAPACK) are thin interfaces to these templates. A matrix is a
// view with two strides, so transposing or reversing it is free, and one routine covers every BLAS variant.
//
// There is no fused multiply-add: relaxed SIMD is 5 % faster, but its results differ between processors.
#pragma once

#include <stddef.h>
#include <stdlib.h>

namespace {

#define UNROLLED _Pragma("GCC unroll 16")

template <class T> struct Simd {
  typedef T Vector __attribute__((vector_size(16), aligned(sizeof(T)), may_alias));
  static constexpr int LANES = 16 / sizeof(T);
  static Vector load(const T *at) { return *(const Vector *)at; }
  static void store(T *at, Vector value) { *(Vector *)at = value; }
};

inline int smaller(int a, int b) { return a < b ? a : b; }
inline int round_up(int count, int multiple) { return (count + multiple - 1) / multiple * multiple; }

template <class T> struct Strided {
  T *data;
  ptrdiff_t step;
  T &operator[](int i) const { return data[i * step]; }
  Strided from(int i) const { return {data + i * step, step}; }
};

// With a negative increment, BLAS passes the lowest address, which is that of the last element.
template <class T> Strided<T> blas_vector(const T *data, int count, int increment) {
  return {(T *)data + (increment < 0 && count > 0 ? ptrdiff_t(1 - count) * increment : 0), increment};
}

template <class T> struct Matrix {
  T *data;
  ptrdiff_t row_step, column_step;
  T &operator()(int i, int j) const { return data[i * row_step + j * column_step]; }
  Matrix from(int i, int j) const { return {&(*this)(i, j), row_step, column_step}; }
  Matrix transposed(bool wanted = true) const { return wanted ? Matrix{data, column_step, row_step} : *this; }
  Matrix rows_reversed(int rows) const { return {&(*this)(rows - 1, 0), -row_step, column_step}; }
  Matrix reversed(int size) const { return {&(*this)(size - 1, size - 1), -row_step, -column_step}; }
  Strided<T> row(int i) const { return {&(*this)(i, 0), column_step}; }
  Strided<T> column(int j) const { return {&(*this)(0, j), row_step}; }
};

template <class T> Matrix<T> column_major(const T *data, int leading) { return {(T *)data, 1, leading}; }

// Vectors.

template <class T> T dot(int count, Strided<T> x, Strided<T> y) {
  using S = Simd<T>;
  T total = 0;
  int i = 0;
  if (x.step == 1 && y.step == 1 && count >= 4 * S::LANES) {
    typename S::Vector sums[4] = {};
    for (; i + 4 * S::LANES <= count; i += 4 * S::LANES) {
      const T *left = x.data + i, *right = y.data + i;
      UNROLLED for (int v = 0; v < 4; v++) sums[v] += S::load(left + v * S::LANES) * S::load(right + v * S::LANES);
    }
    auto sum = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    UNROLLED for (int lane = 0; lane < S::LANES; lane++) total += sum[lane];
  }
  // Summing in chunks keeps the rounding error of a long strided vector of floats small.
  while (i < count) {
    T chunk = 0;
    for (int end = i + smaller(256, count - i); i < end; i++) chunk += x[i] * y[i];
    total += chunk;
  }
  return total;
}

// y += alpha * x
template <class T> void axpy(int count, T alpha, Strided<T> x, Strided<T> y) {
  using S = Simd<T>;
  int i = 0;
  if (x.step == 1 && y.step == 1)
    for (; i + 4 * S::LANES <= count; i += 4 * S::LANES) {
      T *from = x.data + i, *to = y.data + i;
      UNROLLED for (int v = 0; v < 4 * S::LANES; v += S::LANES) S::store(to + v, S::load(to + v) + alpha * S::load(from + v));
    }
  for (; i < count; i++) y[i] += alpha * x[i];
}

// y *= beta. BLAS does not read y if beta is zero: callers pass uninitialised memory, which may hold NaN.
template <class T> void scale(int count, T beta, Strided<T> y) {
  if (beta == 0)
    for (int i = 0; i < count; i++) y[i] = 0;
  else if (beta != 1)
    for (int i = 0; i < count; i++) y[i] *= beta;
}

template <class T> void scale(int m, int n, T beta, Matrix<T> c) {
  if (c.row_step != 1 && c.column_step == 1) return scale(n, m, beta, c.transposed());
  for (int j = 0; j < n; j++) scale(m, beta, c.column(j));
}

// y += alpha * a * x
template <class T> void gemv(int m, int n, T alpha, Matrix<T> a, Strided<T> x, Strided<T> y) {
  using S = Simd<T>;
  if (labs(a.column_step) < labs(a.row_step) || m == 1) {
    for (int i = 0; i < m; i++) y[i] += alpha * dot(n, a.row(i), x);
    return;
  }
  int j = 0;
  if (a.row_step == 1 && y.step == 1)
    for (; j + 4 <= n; j += 4) {  // four columns per pass over y
      const T *a0 = &a(0, j), *a1 = &a(0, j + 1), *a2 = &a(0, j + 2), *a3 = &a(0, j + 3);
      T x0 = alpha * x[j], x1 = alpha * x[j + 1], x2 = alpha * x[j + 2], x3 = alpha * x[j + 3];
      int i = 0;
      for (; i + S::LANES <= m; i += S::LANES)
        S::store(y.data + i, S::load(y.data + i) + ((x0 * S::load(a0 + i) + x1 * S::load(a1 + i)) +
                                                    (x2 * S::load(a2 + i) + x3 * S::load(a3 + i))));
      for (; i < m; i++) y[i] += (x0 * a0[i] + x1 * a1[i]) + (x2 * a2[i] + x3 * a3[i]);
    }
  for (; j < n; j++) axpy(m, alpha * x[j], a.column(j), y);
}

// The matrix product. Blocks of both factors are copied ("packed") in the order in which `multiply_tile` reads
// them, and are sized to stay in the processor's caches.

constexpr int TILE_COLUMNS = 4, BLOCK_ROWS = 128, BLOCK_DEPTH = 256, BLOCK_COLUMNS = 512;
template <class T> constexpr int TILE_ROWS = 2 * Simd<T>::LANES;
// The engine checks for preemption at each loop iteration, and spills all sums to the stack to do so.
constexpr int STEPS_PER_ITERATION = 16;
// Below this many multiplications, packing costs more than it saves.
constexpr int MIN_PACKED_PRODUCT = 512;

template <class T> using Tile = typename Simd<T>::Vector[TILE_COLUMNS][2];

inline void accumulate(const float *a, const float *b, Tile<float> &sums) {
  using S = Simd<float>;
  auto top = S::load(a), bottom = S::load(a + 4), row = S::load(b);
  UNROLLED for (int j = 0; j < 4; j++) {
    S::Vector factor = {row[j], row[j], row[j], row[j]};
    sums[j][0] += top * factor, sums[j][1] += bottom * factor;
  }
}

// Broadcasting a double takes the engine three instructions. So this multiplies by a pair and by the swapped
// pair, which leaves the second lanes in the neighbouring column until `untangle` moves them back.
inline void accumulate(const double *a, const double *b, Tile<double> &sums) {
  using S = Simd<double>;
  auto top = S::load(a), bottom = S::load(a + 2);
  UNROLLED for (int j = 0; j < 4; j += 2) {
    typedef int Words __attribute__((vector_size(16)));
    auto pair = S::load(b + j);
    auto swapped = (S::Vector)__builtin_shufflevector((Words)pair, (Words)pair, 2, 3, 0, 1);
    sums[j][0] += top * pair, sums[j][1] += bottom * pair;
    sums[j + 1][0] += top * swapped, sums[j + 1][1] += bottom * swapped;
  }
}

inline void untangle(Tile<float> &) {}

inline void untangle(Tile<double> &sums) {
  UNROLLED for (int j = 0; j < 4; j += 2) UNROLLED for (int v = 0; v < 2; v++) {
    auto straight = sums[j][v], crossed = sums[j + 1][v];
    sums[j][v] = __builtin_shufflevector(straight, crossed, 0, 3);
    sums[j + 1][v] = __builtin_shufflevector(straight, crossed, 2, 1);
  }
}

// Not inlined: the caller's variables would take registers from the sums.
template <class T>
__attribute__((noinline)) void multiply_tile(int depth, const T *a, const T *b, T *tile) {
  Tile<T> sums = {};
  _Pragma("GCC unroll 1") while (true) {
    UNROLLED for (int s = 0; s < STEPS_PER_ITERATION; s++) {
      accumulate(a + s * TILE_ROWS<T>, b + s * TILE_COLUMNS, sums);
      // Without a branch between the steps, all their loads come first, and overflow the registers.
      if (--depth == 0) goto done;
    }
    a += STEPS_PER_ITERATION * TILE_ROWS<T>, b += STEPS_PER_ITERATION * TILE_COLUMNS;
  }
done:
  untangle(sums);
  UNROLLED for (int j = 0; j < TILE_COLUMNS; j++) UNROLLED for (int v = 0; v < 2; v++)
    Simd<T>::store(tile + j * TILE_ROWS<T> + v * Simd<T>::LANES, sums[j][v]);
}

template <class T> void add_tile(int rows, int columns, T alpha, const T *tile, Matrix<T> c) {
  using S = Simd<T>;
  for (int j = 0; j < columns; j++, tile += TILE_ROWS<T>) {
    T *to = &c(0, j);
    if (rows == TILE_ROWS<T> && c.row_step == 1) {
      UNROLLED for (int v = 0; v < TILE_ROWS<T>; v += S::LANES) S::store(to + v, S::load(to + v) + alpha * S::load(tile + v));
    } else {
      for (int i = 0; i < rows; i++) c(i, j) += alpha * tile[i];
    }
  }
}

// Copy `rows` x `depth` elements in strips of HEIGHT rows, padded with zeros to whole strips.
template <int HEIGHT, class T> void pack(int rows, int depth, Matrix<T> from, T *to) {
  for (int i = 0; i < rows; i += HEIGHT) {
    int height = smaller(HEIGHT, rows - i), p = 0;
    if (height == HEIGHT)
      for (const T *at = &from(i, 0); p < depth; p++, at += from.column_step, to += HEIGHT)
        UNROLLED for (int r = 0; r < HEIGHT; r++) to[r] = at[r * from.row_step];
    for (; p < depth; p++, to += HEIGHT)
      for (int r = 0; r < HEIGHT; r++) to[r] = r < height ? from(i + r, p) : 0;
  }
}

// c (m x n) += alpha * a (m x k) * b (k x n)
template <class T> void gemm(int m, int n, int k, T alpha, Matrix<T> a, Matrix<T> b, Matrix<T> c) {
  if (m == 0 || n == 0 || k == 0 || alpha == 0) return;
  if (c.row_step != 1 && c.column_step == 1) return gemm(n, m, k, alpha, b.transposed(), a.transposed(), c.transposed());
  if (m == 1) return gemv(n, k, alpha, b.transposed(), a.row(0), c.row(0));
  int max_depth = smaller(k, BLOCK_DEPTH);
  int a_size = round_up(smaller(m, BLOCK_ROWS), TILE_ROWS<T>) * max_depth;
  int b_size = round_up(smaller(n, BLOCK_COLUMNS), TILE_COLUMNS) * max_depth;
  bool worth_packing = n > 1 && double(m) * n * k >= MIN_PACKED_PRODUCT;
  T *packed_a = worth_packing ? (T *)malloc(sizeof(T) * (a_size + b_size)) : nullptr;
  if (!packed_a) {  // also at the memory limit: BLAS has no way to report that
    for (int j = 0; j < n; j++) gemv(m, k, alpha, a, b.column(j), c.column(j));
    return;
  }
  T *packed_b = packed_a + a_size, tile[TILE_ROWS<T> * TILE_COLUMNS];
  for (int left = 0; left < n; left += BLOCK_COLUMNS)
    for (int p = 0; p < k; p += BLOCK_DEPTH) {
      int columns = smaller(BLOCK_COLUMNS, n - left), depth = smaller(BLOCK_DEPTH, k - p);
      pack<TILE_COLUMNS>(columns, depth, b.from(p, left).transposed(), packed_b);
      for (int top = 0; top < m; top += BLOCK_ROWS) {
        int rows = smaller(BLOCK_ROWS, m - top);
        pack<TILE_ROWS<T>>(rows, depth, a.from(top, p), packed_a);
        for (int j = 0; j < columns; j += TILE_COLUMNS)
          for (int i = 0; i < rows; i += TILE_ROWS<T>) {
            multiply_tile(depth, packed_a + i * depth, packed_b + j * depth, tile);
            add_tile(smaller(TILE_ROWS<T>, rows - i), smaller(TILE_COLUMNS, columns - j), alpha, tile, c.from(top + i, left + j));
          }
      }
    }
  free(packed_a);
}

// Triangular matrices. Each routine halves the triangle until it is small, and leaves the rest to `gemm`.

constexpr int MAX_DIRECT_TRIANGLE = 8;
inline int first_half(int size) { return round_up(size / 2, MAX_DIRECT_TRIANGLE); }

// The lower triangle of c (n x n) += alpha * a (n x k) * b (k x n)
template <class T> void gemm_lower(int n, int k, T alpha, Matrix<T> a, Matrix<T> b, Matrix<T> c) {
  constexpr int MAX_SQUARE = 32;
  if (n <= MAX_SQUARE) {
    T square[MAX_SQUARE * MAX_SQUARE];
    for (int i = 0; i < n * n; i++) square[i] = 0;
    gemm(n, n, k, alpha, a, b, column_major(square, n));
    for (int j = 0; j < n; j++)
      for (int i = j; i < n; i++) c(i, j) += square[i + j * n];
    return;
  }
  int half = first_half(n);
  gemm_lower(half, k, alpha, a, b, c);
  gemm(n - half, half, k, alpha, a.from(half, 0), b, c.from(half, 0));
  gemm_lower(n - half, k, alpha, a.from(half, 0), b.from(0, half), c.from(half, half));
}

template <class T> void scale_lower(int n, T beta, Matrix<T> c) {
  for (int j = 0; j < n; j++) scale(n - j, beta, c.column(j).from(j));
}

// b (m x n) = inverse(a) * b, where a is lower triangular. `unit` means that its diagonal is taken to be 1.
template <class T> void solve_lower(int m, int n, bool unit, Matrix<T> a, Matrix<T> b) {
  if (m <= MAX_DIRECT_TRIANGLE) {
    for (int j = 0; j < n; j++)
      for (int i = 0; i < m; i++) {
        T value = b(i, j);
        for (int p = 0; p < i; p++) value -= a(i, p) * b(p, j);
        b(i, j) = unit ? value : value / a(i, i);
      }
    return;
  }
  int half = first_half(m);
  solve_lower(half, n, unit, a, b);
  gemm(m - half, n, half, T(-1), a.from(half, 0), b, b.from(half, 0));
  solve_lower(m - half, n, unit, a.from(half, half), b.from(half, 0));
}

// b (m x n) = a * b, where a is lower triangular. The last rows come first, because they read the rows above.
template <class T> void multiply_lower(int m, int n, bool unit, Matrix<T> a, Matrix<T> b) {
  if (m <= MAX_DIRECT_TRIANGLE) {
    for (int j = 0; j < n; j++)
      for (int i = m - 1; i >= 0; i--) {
        T value = unit ? b(i, j) : a(i, i) * b(i, j);
        for (int p = 0; p < i; p++) value += a(i, p) * b(p, j);
        b(i, j) = value;
      }
    return;
  }
  int half = first_half(m);
  multiply_lower(m - half, n, unit, a.from(half, half), b.from(half, 0));
  gemm(m - half, n, half, T(1), a.from(half, 0), b, b.from(half, 0));
  multiply_lower(half, n, unit, a, b);
}

// Complex matrices are pairs of real views, so they use the real kernel.

template <class T> struct Complex {
  T real, imag;
  Complex operator*(Complex other) const {
    return {real * other.real - imag * other.imag, real * other.imag + imag * other.real};
  }
  void operator+=(Complex other) { real += other.real, imag += other.imag; }
  void operator*=(Complex other) { *this = *this * other; }
  void operator=(int value) { real = value, imag = 0; }
  bool operator==(int value) const { return real == value && imag == 0; }
  bool operator!=(int value) const { return !(*this == value); }
};

template <class T> struct Factor {
  Matrix<T> matrix;
  bool conjugate;
};

template <class T> Matrix<T> part(Matrix<Complex<T>> matrix, int imaginary) {
  return {(T *)matrix.data + imaginary, 2 * matrix.row_step, 2 * matrix.column_step};
}

template <class T> void add_product(int m, int n, int k, T alpha, Factor<T> a, Factor<T> b, Matrix<T> c) {
  gemm(m, n, k, alpha, a.matrix, b.matrix, c);
}

template <class T>
void add_product(int m, int n, int k, Complex<T> alpha, Factor<Complex<T>> a, Factor<Complex<T>> b, Matrix<Complex<T>> c) {
  for (int a_part = 0; a_part < 2; a_part++)
    for (int b_part = 0; b_part < 2; b_part++) {
      Complex<T> weight = alpha;
      if (a_part) weight *= Complex<T>{0, T(a.conjugate ? -1 : 1)};
      if (b_part) weight *= Complex<T>{0, T(b.conjugate ? -1 : 1)};
      // If alpha is real, one of the two weights is zero, and that call returns at once.
      gemm(m, n, k, weight.real, part(a.matrix, a_part), part(b.matrix, b_part), part(c, 0));
      gemm(m, n, k, weight.imag, part(a.matrix, a_part), part(b.matrix, b_part), part(c, 1));
    }
}

}  // namespace
