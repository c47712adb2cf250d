"""The SDK that runs inside a guest: `from wetware.guest import connect, granted`.

`session.py` is the SDK's entry point, with `process.py` and `cluster.py` for children, `job.py` for jobs, and
`functions.py`, `call_retries.py`, `missed_events.py`, `wait_deadlines.py` and `tape/` for durable functions.
`loop.py` is the event loop, and `link.py` the RPC connection, whose first call is `Terminal.login`.
`host_objects.py` calls granted functions, and `blocking_calls.py` does without the loop.
`actor_program.py` is the
main function of an actor, with `actor_stop.py` for its orderly end, and `failed_tasks.py` for the errors of
its background tasks. `actor_warm_up.py` prepares it in the snapshot. `keyed.py` is for durable actors, whose
program is `turns/`, and `attempt.py` for the retries of jobs and turns that call them.

The other files make the interpreter behave as users expect:

- `snippets.py` runs the source that a host sends. `outcome.py` describes its value or exception, `display.py`
  its rich output, and `uploads.py` receives its files. To interrupt a snippet without ending the interpreter,
  the host sets CPython's signal flags (`interruption.py`).
- `script.py` and `wide_maxsize.py` make a single run behave as `python FILE` does on Linux.
- `pip_command.py` is `pip`. It runs the shell package's pip, with the host's installer in place of the index
  (`real_pip.py`), and has a built-in pip as the fallback. After a command or a line with pip, `step_parts.py`
  pauses the snippet if the host must link new native modules.
- `threads.py`, `background_work.py`, `snapshot_resources.py` and `http_connections.py` let a session be saved
  and resumed.
- `runner/` is the interpreter's main program, with the patches of standard modules and packages.
- `notebook/` has magics, `processes/` subprocesses and the `python` command, `multiprocess/` process
  pools, `pools.py` thread pools, `curl/` the command `curl`, and `serving/` the ASGI server.
"""

from __future__ import annotations

from wetware.guest.host import OutsideSandboxError
from wetware.guest.process import Ended, Output, Process
from wetware.guest.session import Host, NotGrantedError, connect, granted

__all__ = [
    "Ended",
    "Host",
    "NotGrantedError",
    "Output",
    "OutsideSandboxError",
    "Process",
    "connect",
    "granted",
]
