"""Scrapes nodes, and runs `promtool`."""

import shutil
import subprocess
from pathlib import Path

import pytest
from http_client import get
from prometheus_client.parser import text_string_to_metric_families

DEPLOY = Path(__file__).parents[2] / "deploy"
NEEDS_PROMTOOL = pytest.mark.skipif(
    not shutil.which("promtool"), reason="needs promtool, a part of Prometheus"
)


def promtool(*arguments, stdin=""):
    command = ["promtool", *map(str, arguments)]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


async def scrape(url):
    """Return the samples of a node, by series, such as `wetware_cluster_jobs{state="done"}`."""
    samples = {}
    for family in text_string_to_metric_families((await get(url, "/metrics")).body.decode()):
        for sample in family.samples:
            labels = ",".join(f'{name}="{value}"' for name, value in sample.labels.items())
            samples[f"{sample.name}{{{labels}}}" if labels else sample.name] = sample.value
    return samples
