"""The manifests in deploy/ fit Kubernetes' schemas. `tests/gateway/test_deployments.py` runs them."""

import pytest
from deployments import DEPLOY, manifest

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", sorted(path.name for path in DEPLOY.glob("kubernetes*.yaml")))
def test_manifest_fits_the_schemas(name):
    schemas = pytest.importorskip("kubernetes_validate", reason="needs the extra dev-agents")
    for document in manifest(name).values():
        schemas.validate(document, "1.34", strict=True)
    document["spec"]["unknownField"] = 1
    with pytest.raises(schemas.ValidationError):
        schemas.validate(document, "1.34", strict=True)


def test_disposable_pod_has_no_persistent_volume_and_hides_the_keys_of_other_nodes():
    spec = manifest("kubernetes-disposable.yaml")["StatefulSet"]["spec"]
    [node] = spec["template"]["spec"]["containers"]
    assert "volumeClaimTemplates" not in spec
    assert "nodes" not in {mount["name"] for mount in node["volumeMounts"]}
