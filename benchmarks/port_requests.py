"""A small request through a sandbox's port in `ww gateway`, compared with reading a small file.

Both go to one sandbox with process isolation, by turns. The CPU time is that of the process with the gateway
and its node, without the sandbox's worker, in which `python -m http.server` runs.
"""

import contextlib
import http.client
import json
import time

from process_tree import wait_for_compilation
from report import Report, cpu_time, median, options
from run_code import gateway
from sizes import sized

CONTENT = b"x" * 100
START = """
import subprocess, sys
subprocess.Popen(
    [sys.executable, "-m", "http.server", "-d", "/tmp"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
)
"""


def ask(link, path, headers, body=None):
    link.request("GET" if body is None else "POST", path, body, headers)
    response = link.getresponse()
    return response.status, response.read()


def main():
    chosen = options(__doc__, ["requests"])
    report, rounds, count = Report("ports"), sized(3 if chosen.quick else 9, 1), sized(100, 3)
    with (
        gateway() as (pid, port, token),
        contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as link,
    ):
        box = json.loads(ask(link, "/sandboxes", {"x-api-key": token}, b'{"timeout": 3000}')[1])
        own = {"x-access-token": box["envdAccessToken"], "content-type": "application/octet-stream"}
        page = {
            "host": f"8000-{box['sandboxID']}.localhost",
            "e2b-traffic-access-token": box["trafficAccessToken"],
        }
        requests = {"files.read": ("/files?path=/tmp/small", own), "port": ("/small", page)}
        ask(link, *requests["files.read"], CONTENT)
        ask(link, "/execute", {**own, "content-type": "application/json"}, json.dumps({"code": START}))
        while ask(link, *requests["port"])[0] != 200:
            time.sleep(0.2)
        wait_for_compilation(pid)
        times = {name: [] for name in requests}
        for _ in range(rounds):
            for name, request in requests.items():
                before = cpu_time([pid])
                for _ in range(count):
                    assert ask(link, *request) == (200, CONTENT)
                times[name].append(1000 * (cpu_time([pid]) - before) / count)
    for name, each in times.items():
        report.add(f"CPU time of the gateway and its node: {name}", median(each), "ms")
    ratios = [through / read for read, through in zip(*times.values(), strict=True)]
    report.add("port / files.read", median(ratios), "times", f"{min(ratios):.2f} to {max(ratios):.2f}")
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
