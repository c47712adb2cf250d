"""The share of a `/run_code` request's CPU time that other processes of `ww gateway --processes 4` bear.

All requests of a round go to one process. The others and the supervisor count with all that they use
meanwhile, which includes their idle use.
"""

import asyncio
import contextlib
import socket

import run_code
from process_tree import children, tree_cpu_seconds, wait_for_compilation
from report import Report, cpu_time, median, options
from sizes import sized

PROCESSES = sized(4, 2)
CONNECTIONS = 4


def usage(supervisor):
    """Return the CPU time of the supervisor, and of each process with its workers."""
    return [cpu_time([supervisor]), *map(tree_cpu_seconds, children(supervisor))]


def usage_during(supervisor, action):
    before = usage(supervisor)
    action()
    return [after - earlier for after, earlier in zip(usage(supervisor), before, strict=True)]


def connections_to_one_process(stack, port):
    """Connections are dealt in turn. Each call moves on to the next process."""
    opened = [
        stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        for _ in range(CONNECTIONS * PROCESSES + 1)
    ]
    return opened[:-1:PROCESSES]


def measure(server, template, count):
    """Return the milliseconds of CPU time for each request, and the percentage of the other processes."""
    pid, port, token = server
    with contextlib.ExitStack() as stack:
        sockets = connections_to_one_process(stack, port)
        sending = run_code.send_requests(port, token, template, count, sockets)
        used = usage_during(pid, lambda: asyncio.run(sending))
    total, accepting = sum(used), max(used[1:])
    return 1000 * total / count, 100 * (total - accepting) / total


def main():
    chosen, report = options(__doc__, ["shared", "account", "isolated"]), Report(f"--processes {PROCESSES}")
    count = sized(150 if chosen.quick else 500, CONNECTIONS)
    with run_code.gateway("", "--processes", str(PROCESSES)) as server:
        for part in chosen.parts:
            template, requests = ("default", count) if part == "isolated" else (part, 4 * count)
            for _ in range(PROCESSES):
                measure(server, template, 2 * CONNECTIONS)
            for child in children(server[0]):
                wait_for_compilation(child)
            rounds = [measure(server, template, requests) for _ in range(PROCESSES)]
            report.add(f"{part}: CPU time", median([each[0] for each in rounds]), "ms")
            report.add(f"{part}: in other processes", median([each[1] for each in rounds]), "%")
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
