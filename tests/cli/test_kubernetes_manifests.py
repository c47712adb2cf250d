"""The manifests in deploy/ fit Kubernetes' schemas, and the commands in them work."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from wetware.cli.start import start

DEPLOY = Path(__file__).parents[2] / "deploy"

pytestmark = pytest.mark.slow


def documents(name):
    yaml = pytest.importorskip("yaml", reason="needs the extra dev-agents")
    return {each["kind"]: each for each in yaml.safe_load_all((DEPLOY / name).read_text())}


@pytest.mark.parametrize("name", sorted(path.name for path in DEPLOY.glob("kubernetes*.yaml")))
def test_manifest_fits_the_schemas(name):
    schemas = pytest.importorskip("kubernetes_validate", reason="needs the extra dev-agents")
    for document in documents(name).values():
        schemas.validate(document, "1.34", strict=True)
    document["spec"]["unknownField"] = 1
    with pytest.raises(schemas.ValidationError):
        schemas.validate(document, "1.34", strict=True)


def test_disposable_pod_takes_the_key_of_its_ordinal(tmp_path):
    spec = documents("kubernetes-disposable.yaml")["StatefulSet"]["spec"]
    (initial,), (node,) = (spec["template"]["spec"][kind] for kind in ("initContainers", "containers"))
    assert "volumeClaimTemplates" not in spec
    assert "nodes" not in {mount["name"] for mount in node["volumeMounts"]}
    options = start.make_context(
        "start", [each.replace("$(POD_IP)", "10.0.0.1") for each in node["args"][1:]]
    )
    assert all(options.params[name] for name in ("store", "blob_store", "policy"))

    def shell(script, **variables):
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        environment = os.environ | {"PATH": path, "WW_DATA": str(tmp_path / "operator"), **variables}
        command = ["sh", "-ec", script]
        return subprocess.check_output(command, cwd=tmp_path, env=environment, text=True).split()[-1]

    listed = shell(
        "mkdir key nodes; ww cluster key create; ww cluster key show > key/cluster.key; "
        "ww whoami --data new; mv new/node.key nodes/wetware-3"
    )
    script = initial["command"][-1].replace(" /", " ./").replace('"/', '"./') + "ww whoami --data data/node"
    assert shell(script, POD_NAME="wetware-3", WW_DATA=str(tmp_path / "data")) == listed
