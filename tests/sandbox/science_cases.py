"""Expressions that must give the same results in the sandbox as with scipy and scikit-learn on 64-bit Linux.

To record those results in `science_results.json`, run this file with CPython 3.14 and the versions of numpy,
scipy and scikit-learn that the recipes name.
"""

# ruff: noqa: E501 - each case is one line
import json
from pathlib import Path

RESULTS = Path(__file__).with_name("science_results.json")
COMMON = """
import io, pickle
import numpy as np

def plain(value):
    if hasattr(value, "toarray"):
        value = value.toarray()
    if isinstance(value, (np.ndarray, np.generic, complex)):
        value = np.asarray(value)
        flat = np.ravel(value)
        some = flat[:: max(1, flat.size // 6)]
        numbers = np.concatenate([some.real, some.imag]) if flat.dtype.kind == "c" else some
        total = float(abs(flat).sum(dtype=float)) if flat.dtype.kind in "iufc" else None
        return {"type": f"{value.dtype.name}{list(value.shape)}", "some": numbers.tolist(), "total": total}
    return [plain(each) for each in value] if isinstance(value, (tuple, list)) else value

def evaluate(text):
    try:
        return plain(eval(text))
    except Exception as error:
        return f"{type(error).__name__}: {error}"[:200]

random = np.random.default_rng(0)
"""
SETUP = {
    "scipy": """
from scipy import (
    cluster, fft, integrate, interpolate, io as files, linalg, ndimage, optimize, signal, sparse, spatial,
    special, stats,
)

A, B = random.normal(size=(2, 70, 70))
Z, S = A + 1j * B, A @ A.T + np.eye(70)
x, y = random.normal(size=(2, 200))
points, t = random.random((40, 2)), np.linspace(0, 1, 12)
graph = sparse.diags_array([1.0, 4.0, 1.0], offsets=[-3, 0, 3], shape=(30, 30)).tocsr()
many = random.integers(0, 5, size=(2, 100_000))

def through_file(write, read, value):
    write(file := io.BytesIO(), value)
    file.seek(0)
    return read(file)
""",
    "scikit-learn": """
from scipy import sparse
from sklearn import (
    cluster, datasets, decomposition, discriminant_analysis, ensemble, feature_extraction, gaussian_process,
    impute, isotonic, linear_model, manifold, metrics, mixture, model_selection, naive_bayes, neighbors,
    neural_network, pipeline, preprocessing, svm, tree,
)

X, y = datasets.make_classification(120, 6, n_informative=4, n_classes=3, random_state=0)
target = X @ np.arange(6) + random.normal(size=120)
texts = ["tea and cake", "cake and more cake", "green tea"]
many = random.integers(0, 2, size=(2, 200_000))
""",
}
CASES = {
    "scipy": """
linalg.solve(A, B), linalg.solve(Z, B), linalg.solve(S, B, assume_a="pos"), linalg.inv(Z), linalg.det(A)
linalg.lu(A), linalg.lu_factor(Z), linalg.qr(A, pivoting=True), linalg.rq(Z), linalg.cholesky(S), linalg.ldl(A + A.T)
linalg.svdvals(Z), linalg.svd(A, lapack_driver="gesvd")[1], linalg.svdvals(A.astype("f")), linalg.pinv(A[:9])
[linalg.eigh(S, driver=each)[0] for each in ("ev", "evd", "evr", "evx")], linalg.eigvalsh(Z + Z.conj().T, S)
np.sort(abs(linalg.eigvals(A))), np.sort(abs(linalg.eigvals(Z, B))), np.sort(abs(linalg.eigvals(Z.astype("F"))))
linalg.schur(A, sort="lhp")[2], linalg.schur(Z, sort=lambda z: z.imag > 0)[2], linalg.hessenberg(A)
[linalg.lstsq(A[:, :9], x[:70], lapack_driver=each)[0] for each in ("gelsd", "gelsy", "gelss")]
linalg.expm(A / 9), linalg.logm(S), linalg.sqrtm(S), linalg.solve_sylvester(A, S, B), linalg.matrix_balance(A)[0]
linalg.solve_banded((1, 1), Z[:3], x[:70]), linalg.solve_toeplitz(x[:9], y[:9]), linalg.norm(x * 1e200)
linalg.blas.zdotc(Z[0], Z[1]), np.complex64(linalg.blas.cdotu(Z[0], Z[1])), np.float32(linalg.blas.sdot(x, y)), linalg.blas.zgemm(1, Z, Z)
linalg.lapack.dlartg(-3, 4), linalg.lapack.zlartg(1j, 2), linalg.lapack.dpstrf(S)[1], linalg.blas.drotg(3, -4)
[np.array(each(f, g), "F") for each in (linalg.lapack.clartg, linalg.lapack.zlartg) for f, g in ((0, -3), (2j, 0), (1e-30, 1e-30j))]
linalg.schur([[8, 12], [2, 9]], "complex")[0].trace(), linalg.qz([[8, 12], [2, 9]], [[1, 0], [1, 2]], "complex")[0].dtype.name
linalg.inv(np.zeros((2, 2)))
linalg.cholesky(-S)
special.gamma(t + 1), special.erf(x), special.jv(2.5, t), special.betainc(2, 3, t), special.hyp2f1(1, 2, 3, t / 2)
special.eval_hermite(np.arange(9), 0.3), special.eval_legendre(np.arange(300), 0.3), special.yn(np.arange(4), 2)
special.factorial(np.arange(13), exact=True), special.comb(60, 30, exact=True), special.lambertw(1, np.arange(3))
special.sph_harm_y(np.arange(1, 4), 1, 0.3, 0.4), special.roots_legendre(9), special.ellip_harm(5, 8, 2, 1, 2.5)
stats.norm.ppf(t[1:-1]), stats.t.sf(x, 5), stats.binom.cdf(np.arange(9), 20, 0.3), stats.ncx2.pdf(t, 3, 1)
stats.gamma.rvs(2, size=9, random_state=1), stats.poisson.rvs(4, size=9, random_state=1), stats.gamma.fit(x**2, floc=0)
stats.ttest_ind(x, y), stats.mannwhitneyu(x, y), stats.shapiro(x), stats.ks_2samp(x, y), stats.wilcoxon(x, y)
stats.pearsonr(x, y), stats.spearmanr(x, y), stats.kendalltau(x, y), stats.weightedtau(x, y)[0], stats.linregress(x, y)
stats.mode(many[0]), stats.rankdata(many[0], "min"), stats.kendalltau(*many), stats.kruskal(*many)
[stats.anderson_ksamp(many, variant=each).statistic for each in ("midrank", "right", "continuous")]
stats.wilcoxon(*many), stats.cramervonmises_2samp(*many).statistic, stats.mood(*many), stats.ansari(*many), stats.chatterjeexi(*many)
stats.mannwhitneyu(*many), stats.contingency.crosstab(*many)[1]
stats.tukey_hsd(x, y, x + 0.2).pvalue, stats.geninvgauss.cdf(1, 2, 3), stats.fisher_exact([[8, 2], [1, 5]])
stats.gaussian_kde(x)(t), stats.qmc.Sobol(2, rng=1).random(8), stats.binned_statistic(x, y)[::2], stats.describe(x)[2:]
[optimize.minimize(optimize.rosen, [0, 0], method=each, jac=optimize.rosen_der, tol=1e-12).x.round(4) for each in ("BFGS", "L-BFGS-B", "SLSQP", "TNC")]
optimize.minimize(optimize.rosen, [0, 0], method="trust-krylov", jac=optimize.rosen_der, hess=optimize.rosen_hess).x.round(3)
optimize.curve_fit(lambda t, a, b: a * np.exp(b * t), t, 2 * np.exp(t))[0], optimize.brentq(np.cos, 0, 3), optimize.nnls(A, x[:70])
optimize.linprog([-1, -2], [[1, 1], [1, 3]], [4, 6]).x, optimize.linear_sum_assignment(A), optimize.fsolve(np.cos, 1)
optimize.milp(-abs(x[:12]), integrality=1, bounds=(0, 1), constraints=(abs(y[:12]), 0, 3)).fun
integrate.quad(np.exp, -np.inf, 0)[0], integrate.dblquad(np.hypot, 0, 1, 0, 1)[0], integrate.odeint(lambda y, t: -y, 1, t)
[integrate.solve_ivp(lambda t, y: -y, (0, 1), [1], each, rtol=1e-9, atol=1e-9).y[0, -1] for each in ("RK45", "BDF", "LSODA")]
integrate.quad(lambda t: 1 / 0, 0, 1)
interpolate.CubicSpline(t, x[:12])(t / 2), interpolate.UnivariateSpline(t, x[:12], s=1)(t), interpolate.interp1d(t, t**2, "nearest")(t / 2)
interpolate.griddata(points, x[:40], (0.5, 0.5), "cubic"), interpolate.RBFInterpolator(points, x[:40])(points / 2)
interpolate.interpn((t, t), A[:12, :12], points), interpolate.RectBivariateSpline(t, t, A[:12, :12])(t / 2, t / 2)
signal.filtfilt(*signal.butter(4, 0.2), x), signal.sosfilt(signal.cheby1(4, 1, 0.2, output="sos"), x), signal.welch(x, nperseg=64)
signal.find_peaks(x, distance=5, width=1)[0], signal.peak_prominences(x, np.flatnonzero(x > 1.9)), signal.argrelmax(x)
signal.convolve(many[0, :99], many[1, :9]), signal.medfilt(x, 5), signal.resample_poly(x, 3, 2), signal.savgol_filter(x, 9, 2)
graph @ graph, sparse.linalg.spsolve(graph, x[:30]), sparse.linalg.splu(graph.tocsc() * 1j).solve(x[:30]), sparse.linalg.cg(graph, x[:30])
sparse.linalg.eigsh(S, 3)[0], np.sort(abs(sparse.linalg.eigs(Z, 3)[0])), sparse.linalg.svds(A[:20], 3, solver="propack", rng=0)[1]
sparse.csgraph.dijkstra(abs(A)), sparse.csgraph.connected_components(graph), sparse.csgraph.reverse_cuthill_mckee(graph).sum()
sparse.coo_array((np.full(3, 2**40), ([0, 1, 1], [0, 1, 1]))).tocsr().sum(0), graph[np.arange(3)][:, [0, 3]], graph.tolil()[1]
spatial.KDTree(points).query(points / 2, 2), spatial.distance.cdist(points, points, "cosine"), spatial.distance.pdist(A)
(tree := spatial.KDTree(many[:1].T)).count_neighbors(tree, 2), tree.count_neighbors(tree, [0.5, 2]), spatial.KDTree(points).count_neighbors(spatial.KDTree(points), t)
(state := spatial.KDTree(t[:, None], 2).__getstate__())[0].view("i8").reshape(-1, 9)[:, [0, 1, 3, 4, 7, 8]].sum(0), state[7].dtype.name, pickle.loads(pickle.dumps(spatial.KDTree(points, 2))).query(points / 2)
spatial.ConvexHull(points).volume, spatial.Delaunay(points).simplices, spatial.Voronoi(points).vertices
spatial.transform.Rotation.from_euler("xyz", x[:3]).as_matrix(), cluster.vq.kmeans2(points, points[:3])
cluster.hierarchy.linkage(points, "ward", optimal_ordering=True), cluster.hierarchy.fclusterdata(points, 3, "maxclust")
fft.fft(x[:97]), fft.rfft2(A, workers=2), fft.dct(x.astype("f")), fft.ifftn(Z), fft.next_fast_len(1021)
ndimage.gaussian_filter(A, 2), ndimage.label(A > 1), ndimage.rotate(A, 30), ndimage.distance_transform_edt(A < 2)
ndimage.median_filter(many[:, :99], 3), ndimage.sum_labels(A, A > 0, [0, 1]), ndimage.binary_dilation(A > 2)
through_file(files.savemat, files.loadmat, {"a": many[:, :9] << 40})["a"], through_file(files.mmwrite, files.mmread, A)
""",
    "scikit-learn": """
X, y, datasets.load_iris().target, datasets.make_moons(9, random_state=0), model_selection.train_test_split(y, random_state=0)
preprocessing.LabelEncoder().fit_transform(list("abca")), preprocessing.OneHotEncoder().fit_transform(y[:, None])
preprocessing.StandardScaler().fit_transform(X), preprocessing.PolynomialFeatures().fit_transform(sparse.csr_array(X))
preprocessing.KBinsDiscretizer(encode="ordinal").fit_transform(X), impute.KNNImputer().fit_transform(np.where(X > 2, np.nan, X))
[each().fit(X, target).predict(X) for each in (linear_model.LinearRegression, linear_model.Ridge, linear_model.Lasso, linear_model.Lars)]
[linear_model.LogisticRegression(solver=each, random_state=0).fit(X, y).predict(X) for each in ("lbfgs", "newton-cg", "saga")]
linear_model.SGDClassifier(random_state=0).fit(X, y).coef_, isotonic.isotonic_regression(target)
svm.SVC().fit(X, y).decision_function(X), svm.SVR().fit(sparse.csr_array(X), target).predict(X), svm.LinearSVC().fit(X, y).predict(X)
tree.DecisionTreeClassifier(random_state=0).fit(X, y).apply(X), tree.DecisionTreeRegressor(max_depth=3).fit(X, target).tree_.feature
pickle.loads(pickle.dumps(ensemble.RandomForestClassifier(9, random_state=0, n_jobs=-1).fit(X, y))).predict_proba(X)
ensemble.GradientBoostingRegressor(n_estimators=9, random_state=0).fit(X, target).predict(X), ensemble.IsolationForest(n_estimators=9, random_state=0).fit_predict(X)
ensemble.HistGradientBoostingClassifier(max_iter=9).fit(X, y).predict_proba(X)
[neighbors.NearestNeighbors(algorithm=each).fit(X).kneighbors() for each in ("brute", "kd_tree", "ball_tree")]
neighbors.KNeighborsClassifier().fit(X, y).predict(X), np.sort(neighbors.KDTree(X).query_radius(X[:1], 3)[0]), neighbors.radius_neighbors_graph(X, 2)
cluster.KMeans(3, random_state=0).fit_predict(X), cluster.DBSCAN(1.5).fit_predict(X), cluster.AgglomerativeClustering(3).fit_predict(X)
cluster.HDBSCAN(min_samples=1, copy=True).fit(X).probabilities_, mixture.GaussianMixture(2, random_state=0).fit(X).means_
decomposition.PCA(3).fit_transform(X), decomposition.TruncatedSVD(random_state=0).fit_transform(X), decomposition.NMF(2, max_iter=999).fit_transform(abs(X))
bool(manifold.trustworthiness(X, manifold.TSNE(max_iter=300, random_state=0).fit_transform(X)) > 0.9), abs(manifold.Isomap().fit_transform(X))
naive_bayes.GaussianNB().fit(X, y).predict_proba(X), discriminant_analysis.LinearDiscriminantAnalysis().fit(X, y).predict_proba(X)
neural_network.MLPClassifier(9, tol=0.1, random_state=0).fit(X, y).predict_proba(X), gaussian_process.GaussianProcessRegressor().fit(X, target).predict(X / 2)
feature_extraction.text.TfidfVectorizer().fit_transform(texts), feature_extraction.text.HashingVectorizer(n_features=16).transform(texts)
model_selection.GridSearchCV(pipeline.make_pipeline(svm.SVC()), {"svc__C": [0.1, 1]}, n_jobs=2).fit(X, y).cv_results_["mean_test_score"]
[sorted(each.items()) for each in model_selection.ParameterSampler(dict.fromkeys("abcde", range(100)), 2, random_state=0)]
metrics.confusion_matrix(*many), metrics.matthews_corrcoef(*many), metrics.adjusted_rand_score(*many), metrics.fowlkes_mallows_score(*many)
metrics.roc_auc_score(y > 0, target), metrics.silhouette_score(X, y), metrics.adjusted_mutual_info_score(y, y[::-1])
linear_model.Ridge().fit(X, target[1:])
""",
}


def cases(package):
    """Return a package's expressions."""
    return CASES[package].strip().splitlines()


def program(package):
    """Return code that leaves the result of each expression in `results`."""
    return f"{COMMON}{SETUP[package]}\nresults = {{text: evaluate(text) for text in {cases(package)!r}}}\n"


if __name__ == "__main__":
    lines = []
    for name in CASES:
        exec(program(name), variables := {})
        lines += [f"{json.dumps(text)}: {json.dumps(value)}" for text, value in variables["results"].items()]
    RESULTS.write_text("{\n" + ",\n".join(lines) + "\n}\n")
