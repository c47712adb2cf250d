"""Serves the repositories in a folder with git's smart HTTP protocol, through the host's own git.

async with WebServer(GitBackend(folder)) as server:
    ...  # http://{server.at}/NAME
"""

import asyncio
import base64
import os
import subprocess

ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "GIT_CONFIG_NOSYSTEM": "1",
    **{f"GIT_{role}_{key}": "host" for role in ("AUTHOR", "COMMITTER") for key in ("NAME", "EMAIL")},
}


def on_host(script, folder):
    """Run a script with the host's programs, and return its output."""
    return subprocess.check_output(["bash", "-ec", script], cwd=folder, env=ENVIRONMENT, text=True)


class GitBackend:
    """The responses for a `WebServer`. These prefixes of a path change them:

    /v0/       has only version 0 of the protocol
    /private/  requires the user `ada` with the password `p@ss`
    /static/   serves only files
    /cut/      ends each pack early
    """

    def __init__(self, folder, redirects=None):
        self.folder, self.redirects = folder, redirects or {}

    def get(self, _target, _default):
        return self._respond

    async def _respond(self, asked):
        path, _, query = asked.target.partition("?")
        _, prefix, rest = path.split("/", 2)
        if prefix in self.redirects:
            return 301, {"Location": f"{self.redirects[prefix]}/{rest}?{query}"}, b""
        if prefix == "static":
            return (self.folder / rest).read_bytes() if (self.folder / rest).is_file() else (404, {}, b"")
        secret = base64.b64encode(b"ada:p@ss").decode()
        if prefix == "private" and asked.headers.get("authorization") != f"Basic {secret}":
            return 401, {"WWW-Authenticate": "Basic"}, b""
        variables = {
            "GIT_PROJECT_ROOT": str(self.folder),
            "GIT_HTTP_EXPORT_ALL": "1",
            "GIT_PROTOCOL": "" if prefix == "v0" else asked.headers.get("git-protocol", ""),
            "PATH_INFO": f"/{rest}" if prefix in ("v0", "private", "cut") else path,
            "QUERY_STRING": query,
            "REQUEST_METHOD": asked.method,
            "REMOTE_USER": "anyone",
            "CONTENT_TYPE": asked.headers.get("content-type", ""),
        }
        done = await asyncio.to_thread(
            subprocess.run,
            ["git", "http-backend"],
            input=asked.body,
            env=ENVIRONMENT | variables,
            capture_output=True,
        )
        head, _, body = done.stdout.partition(b"\r\n\r\n")
        headers = dict(line.split(": ", 1) for line in head.decode().splitlines())
        if prefix == "cut" and b"PACK" in body:
            return 200, headers, _ending_early(body)
        return int(headers.pop("Status", "200")[:3]), headers, body


async def _ending_early(body):
    yield body[: len(body) // 2]
    raise ConnectionResetError
