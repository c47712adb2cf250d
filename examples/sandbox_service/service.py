"""An HTTP service that runs its users' Python snippets concurrently.

    python examples/sandbox_service/service.py users.json --port 8000
    curl localhost:8000/run -H 'Authorization: Bearer KEY' -d '{"source": "print(input())", "stdin": "hello"}'

With `"session": "a name"`, variables and files persist for the next request with the same name, even across a
restart, because idle sessions are saved to disk.

`users.json` maps user names to API keys. Each user gets `CPU` seconds of CPU time per minute and `EACH`
concurrent snippets. Up to `SLOTS` snippets run and `QUEUE` wait for a slot; further requests are rejected and
must be retried.
"""

import argparse
import asyncio
import hmac
import json
import sys
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from wetware import AsyncSandbox, Limits, Node, Result
from wetware.errors import LimitError, LocalError, WetwareError

SLOTS, QUEUE, EACH = 8, 100, 4
CPU, WINDOW = 20.0, 60.0
LIMITS = Limits(memory="128MiB")
STEP_LIMITS = Limits(cpu="5s", deadline="20s", output="1MiB")
SESSIONS = 20
MAX_REQUEST = 1 << 20
CONNECTIONS = 200


class RefusedError(Exception):
    """A rejected request. `status` is the HTTP status."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


class Service:
    """Runs snippets in sandboxes, within quotas. They run on `node`, by default in this program."""

    def __init__(self, node: Node | None = None) -> None:
        self.node = node
        self.slots = asyncio.Semaphore(SLOTS)
        self.sessions: dict[tuple[str, str], AsyncSandbox] = {}
        self.waiting = 0  # snippets that are running or waiting for a slot
        self.running: Counter[str] = Counter()
        self.used: Counter[str] = Counter()  # CPU time in this window, in microseconds

    async def forget(self) -> None:
        """Reset the CPU quotas at the start of each window."""
        while True:
            await asyncio.sleep(WINDOW)
            self.used.clear()

    def sandbox(self, name: str | None = None) -> AsyncSandbox:
        """Return a sandbox, which starts at its first use. One with a name continues from its last save."""
        return AsyncSandbox(name=name, cluster=self.node, limits=LIMITS, step_limits=STEP_LIMITS)

    async def run_in_session(self, user: str, name: str, source: str, stdin: str) -> Result:
        """Run a snippet in the sandbox of a user's session."""
        is_new = (user, name) not in self.sessions
        if is_new:
            if sum(owner == user for owner, _ in self.sessions) >= SESSIONS:
                raise RefusedError(429, f"you have {SESSIONS} sessions; go on with one of them")
            self.sessions[user, name] = self.sandbox(f"{user}/{name}")
        try:
            return await self.sessions[user, name].run(source, stdin=stdin)
        except WetwareError:
            if is_new:  # a session that could not start must not count as one of the user's
                await self.sessions.pop((user, name)).close()
            raise

    async def close(self) -> None:
        """Save all sessions."""
        await asyncio.gather(*(box.close() for box in self.sessions.values()), return_exceptions=True)

    async def run(self, user: str, asked: dict[str, Any]) -> dict[str, Any]:
        if self.used[user] >= CPU * 1e6:
            raise RefusedError(429, f"{CPU:g} seconds of processor time are used up; come again in a minute")
        if self.running[user] >= EACH:
            raise RefusedError(429, f"{EACH} of your snippets are under way; wait for one of them")
        if self.waiting >= SLOTS + QUEUE:
            raise RefusedError(503, "too many snippets wait; come again later")
        self.running[user] += 1
        self.waiting += 1
        try:
            async with self.slots:
                source, stdin = asked["source"], asked.get("stdin", "")
                if name := asked.get("session"):
                    result = await self.run_in_session(user, str(name), source, stdin)
                else:
                    async with self.sandbox() as box:
                        result = await box.run(source, stdin=stdin)
        finally:
            self.waiting -= 1
            self.running[user] -= 1
        self.used[user] += int(result.cpu * 1e6)
        told = {name: getattr(result, name) for name in ("stdout", "stderr", "exit_code", "cpu")}
        return {**told, "reason": result.reason.to_dict()}


class Server(ThreadingHTTPServer):
    """An HTTP server with one thread per connection, up to `CONNECTIONS`."""

    daemon_threads = True

    def __init__(self, address: tuple[str, int], service: Service, keys: dict[str, str]) -> None:
        super().__init__(address, Handler)
        self.service, self.keys, self.loop = service, keys, asyncio.get_running_loop()
        self.room = threading.BoundedSemaphore(CONNECTIONS)

    def process_request(self, request: Any, client_address: Any) -> None:
        self.room.acquire()
        super().process_request(request, client_address)

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        try:
            super().process_request_thread(request, client_address)
        finally:
            self.room.release()


class Handler(BaseHTTPRequestHandler):
    server: Server
    timeout = 30  # idle timeout in seconds

    def do_POST(self) -> None:
        try:
            status, answer = 200, self.answer()
        except RefusedError as error:
            status, answer = error.status, {"error": str(error)}
        except (LocalError, LimitError) as error:
            status, answer = 400, {"error": str(error)}
        content = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def answer(self) -> dict[str, Any]:
        key = self.headers.get("Authorization", "").removeprefix("Bearer ").encode()
        users = [name for name, known in self.server.keys.items() if hmac.compare_digest(known.encode(), key)]
        if not users:
            raise RefusedError(401, "send the header `Authorization: Bearer KEY` with your key")
        length = self.headers.get("Content-Length", "")
        if self.path != "/run" or not length.isdecimal() or int(length) > MAX_REQUEST:
            raise RefusedError(400, f"POST /run takes a body of known length, at most {MAX_REQUEST} bytes")
        try:
            asked = json.loads(self.rfile.read(int(length)))
        except ValueError:
            asked = None
        if not isinstance(asked, dict) or not isinstance(asked.get("source"), str):
            raise RefusedError(400, 'the body is JSON: {"source": "print(1)", "stdin": ""}')
        running = self.server.service.run(users[0], asked)
        return asyncio.run_coroutine_threadsafe(running, self.server.loop).result()


def keys_in(path: Path) -> dict[str, str]:
    """Load the users and their keys. The file is read as bytes, so a byte-order mark is recognised."""
    try:
        users = json.loads(path.read_bytes())
    except (OSError, ValueError) as error:
        sys.exit(f"{path} cannot be read: {error}")
    if not isinstance(users, dict) or not all(isinstance(key, str) and key for key in users.values()):
        sys.exit(f'{path} has to give each user a key: {{"ada": "a long random key"}}')
    return users


async def main() -> None:
    parser = argparse.ArgumentParser(description="Run users' Python snippets over HTTP.")
    parser.add_argument("users", type=Path, help="a JSON file: names and keys")
    parser.add_argument("--port", type=int, default=8000)
    options = parser.parse_args()
    keys = keys_in(options.users)
    async with asyncio.TaskGroup() as group:
        service = Service()
        server = Server(("127.0.0.1", options.port), service, keys)
        async with service.sandbox() as box:
            await box.run("pass")  # the first sandbox may build the interpreter, which takes minutes
        print(f"ready on http://127.0.0.1:{server.server_port}", flush=True)
        group.create_task(service.forget())
        try:
            await asyncio.to_thread(server.serve_forever)
        finally:
            await service.close()


if __name__ == "__main__":
    asyncio.run(main())
