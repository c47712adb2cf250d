"""Runs the files of `deploy/` unchanged, in place of systemd and Kubernetes.

Each machine has its own network namespace and root directory. Commands run as root without capabilities, and
can write only to their volumes and `/tmp`. Nothing here applies seccomp profiles or resource limits.
"""

import asyncio
import contextlib
import os
import re
import shlex
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import httpx2
import pytest
from network_namespaces import Network, unavailable_reason

ROOT = Path(__file__).parents[2]
DEPLOY = ROOT / "deploy"
NAMESPACE = "agents"
_SYSTEM = "/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/ssl", "/etc/ld.so.cache", "/dev", "/sys"
_PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def manifest(name):
    """Return the objects of a manifest, by kind."""
    yaml = pytest.importorskip("yaml", reason="needs the extra dev-agents")
    return {each["kind"]: each for each in yaml.safe_load_all((DEPLOY / name).read_text())}


def image_variables():
    return _assignments(re.search(r"(?m)^ENV (WW_DATA=.*)", (DEPLOY / "Containerfile").read_text())[1])


def _assignments(text):
    return dict(each.split("=", 1) for each in shlex.split(text))


def _expand(text, variables):
    return re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), text)


class Machine:
    """A server or a pod, with `/usr/local/bin/ww`.

    Attributes:
        env: the variables of its next commands.
        mounts: their writable folders, by mount point.
        shared: the paths of the real machine that they can read.
    """

    def __init__(self, site, name):
        self.site, self.name, self.env, self.mounts = site, name, {}, {}
        self.shared = [*_SYSTEM, sys.base_prefix, sys.prefix, ROOT]
        [self.host] = site.network.add(1)
        self.address, self.root = self.host.address, self.volume("root")
        self.write("/etc/nsswitch.conf", "hosts: files\n")
        self.write("/etc/host.conf", "multi on\n")
        self.write("/etc/passwd", "root:x:0:0::/nonexistent:/bin/sh\n")
        self.write("/etc/group", "root:x:0:\n")
        for program in Path(sys.executable).with_name("ww"), *Path("/usr/local/bin").glob("python3*"):
            shutil.copy(program, self.volume("bin"), follow_symlinks=False)

    def volume(self, name):
        (folder := self.site.folder / self.name / name).mkdir(0o700, parents=True, exist_ok=True)
        return folder

    def write(self, path, text):
        (file := self.root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def command(self, *words, capabilities="-all"):
        """Return a command line that runs a command on this machine."""
        mounts = [("/tmp", self.volume("tmp"), "rw"), ("/proc", "/proc", "rw")]
        mounts += [(each, each, "ro") for each in self.shared if Path(each).exists()]
        mounts += [("/usr/local/bin", self.volume("bin"), "ro"), ("/etc/hosts", self.site.hosts, "ro")]
        mounts += [(point, source, "rw") for point, source in self.mounts.items()]
        if cache := self.env.get("WW_CACHE"):  # or each node would compile the interpreter
            mounts.append((cache, os.environ["WW_CACHE"], "rw"))
        steps = [["mount", "-n", "--bind", self.root, self.root], ["cd", self.root], ["mkdir", "-p", "old"]]
        for point, source, mode in mounts:
            steps.append(["mkdir", "-p", f".{point}"] if Path(source).is_dir() else ["touch", f".{point}"])
            steps.append(["mount", "-n", "--rbind", "-o", mode, source, f".{point}"])
        steps += [
            ["pivot_root", ".", "old"],
            ["umount", "-nl", "/old"],
            ["mount", "-no", "remount,bind,ro", "/"],
        ]
        variables = map("=".join, {"PATH": _PATH, **self.env}.items())
        confined = "setpriv", "--no-new-privs", "--inh-caps=-all", f"--bounding-set={capabilities}"
        steps.append(["exec", *confined, "env", "-i", *variables, *words])
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        return [*self.host.prefix, "unshare", "--mount", "sh", "-ec", f"PATH={_PATH}\n{script}"]

    async def run(self, *words):
        return await asyncio.to_thread(subprocess.check_output, self.command(*words), text=True)

    async def start_unit(self, name):
        """Start a systemd unit, and wait until it reports readiness."""
        unit = dict(re.findall(r"(?m)^(\w+)=(.*)", (DEPLOY / name).read_text()))
        assert unit["Type"] == "notify"
        self.env = {**_assignments(unit["Environment"]), "NOTIFY_SOCKET": "@notify"}
        for kind, parent in {"State": "/var/lib", "Cache": "/var/cache", "Runtime": "/run"}.items():
            point = f"{parent}/{unit[f'{kind}Directory']}"
            self.mounts[point] = self.volume(point[1:])
        assert self.env["WW_CACHE"] in self.mounts
        with self.host.entered():
            manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        with manager:
            manager.bind("\0notify")
            self.site.start(name, self.command(*shlex.split(unit["ExecStart"])))
            while True:
                with contextlib.suppress(BlockingIOError):
                    assert manager.recv(4096).startswith(b"READY=1\n")
                    return
                await self.site.pause()

    async def start_pod(self, spec):
        """Run a pod's init containers, and start its container."""
        for volume in spec["volumes"]:
            files = {}
            if secret := volume.get("secret"):
                files = self.site.secrets.get(secret["secretName"], {})
                assert files or secret["optional"]
            elif "configMap" in volume:
                files = self.site.config_maps[volume["configMap"]["name"]]
            for name, text in files.items():
                (self.volume(volume["name"]) / name).write_text(text)
        for container in spec["initContainers"]:
            await self.run(*self._enter(container))
        [container] = spec["containers"]
        self.site.start(self.name, self.command(*self._enter(container)))

    def _enter(self, container):
        """Adopt a container's variables and mounts, and return its command."""
        fields = {"metadata.name": self.name, "metadata.namespace": NAMESPACE, "status.podIP": self.address}
        env = {}
        for each in container.get("envFrom", ()):
            env |= self.site.secrets[each["secretRef"]["name"]]
        for each in container["env"]:
            field = each.get("valueFrom")
            env[each["name"]] = (
                fields[field["fieldRef"]["fieldPath"]] if field else _expand(each["value"], env)
            )
        self.env = image_variables() | env
        self.mounts = {each["mountPath"]: self.volume(each["name"]) for each in container["volumeMounts"]}
        for folder in self.mounts.values():
            folder.chmod(0o2777)  # as the kubelet does
        return [_expand(each, env) for each in container.get("command", ["ww"]) + container.get("args", [])]


class Site:
    """A private network with machines.

    Attributes:
        desk: the host on which the test itself runs.
        secrets, config_maps: Kubernetes' objects, by name.
    """

    def __init__(self, folder, network, http):
        self.folder, self.network, self.http = folder, network, http
        self.secrets, self.config_maps, self.processes = {}, {}, {}
        [self.desk] = network.add(1)
        self.hosts = folder / "hosts"
        self.add_names("127.0.0.1", "localhost")

    def add_names(self, address, *names):
        with self.hosts.open("a") as hosts:
            print(address, *names, file=hosts)

    def start(self, name, command):
        with (self.folder / f"{name}.log").open("w") as log:
            self.processes[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    async def stop(self, name):
        self.processes[name].terminate()
        assert await asyncio.to_thread(self.processes[name].wait) == 0
        del self.processes[name]

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    async def pause(self):
        """Wait between two polls. Fails if a process has exited."""
        for name, process in self.processes.items():
            assert process.poll() is None, self.log(name)
        await asyncio.sleep(0.2)

    async def until_ok(self, url):
        while True:
            with contextlib.suppress(httpx2.TransportError):
                if (await self.http.get(url)).is_success:
                    return
            await self.pause()

    async def apply(self, name, replicas=None):
        """Start the pods of a manifest, and return them once their probes succeed."""
        objects = manifest(name)
        if config := objects.get("ConfigMap"):
            self.config_maps[config["metadata"]["name"]] = config["data"]
        workload, service = objects.get("StatefulSet") or objects["Deployment"], objects["Service"]
        template, count = workload["spec"]["template"], replicas or workload["spec"]["replicas"]
        assert service["spec"]["selector"].items() <= template["metadata"]["labels"].items()
        [container] = template["spec"]["containers"]
        ports = {each["name"]: each["containerPort"] for each in container["ports"]}
        pods = [Machine(self, f"{workload['metadata']['name']}-{number}") for number in range(count)]
        for pod in pods:
            short = service["metadata"]["name"]
            suffixes = "", ".svc", ".svc.cluster.local"
            self.add_names(pod.address, short, *(f"{short}.{NAMESPACE}{each}" for each in suffixes))
            for port in service["spec"]["ports"]:
                if target := port.get("targetPort"):
                    pod.host.rule("prerouting", f"tcp dport {port['port']} redirect to :{ports[target]}")
        for pod in pods:
            await pod.start_pod(template["spec"])
        for pod in pods:
            for kind in "readinessProbe", "livenessProbe":
                if probe := container[kind].get("httpGet"):
                    await self.until_ok(f"http://{pod.address}:{ports[probe['port']]}{probe['path']}")
        return pods


@contextlib.asynccontextmanager
async def private_site(folder):
    """Yield a `Site`, or skip the test if namespaces are unavailable."""
    if reason := unavailable_reason(routers=True):
        pytest.skip(reason)
    with contextlib.closing(Network()) as network:
        async with httpx2.AsyncClient(timeout=280, trust_env=False, verify=False) as http:
            site = Site(folder, network, http)
            try:
                with site.desk.entered():
                    yield site
            finally:
                for name, process in site.processes.items():
                    process.kill()
                    process.wait()
                    print(f"{name}:\n{site.log(name)}")  # pytest shows it after a failure
