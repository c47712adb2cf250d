"""The `ww` command. Commands return results, which only `render.py` prints.

`main.py` is the entry point, and `app.py` lists the commands. It imports a command only when it is called.
Most commands have a file of their name, such as `ps.py` for `ww ps`. The others are here:

- `control.py` has `ww kill`, `pause`, `resume` and `wait`, and `logs_command.py` has `ww logs`.
- `work/` has `ww job`, `service`, `function`, `work` and `secret`.
- `gateway/` has `ww gateway`, `token`, `template` and `sandbox`.
- `cluster/` and `kv/` have the subcommands of their names, and `apply/` deploys application files.

`run.py` declares `ww run`, which `running.py` executes, and `plain_run.py` is its fast path without options.
`start.py` runs a node, with `node_options.py`, `policy_file.py` and the endpoint in `metrics.py`. `doctor.py`
runs the checks in `checks.py` and `cluster/checks.py`.

Shared options are in `options.py`, `connection_options.py` and `network.py`. `results.py` has the types of
results, and `exit_codes.py` the exit codes.
"""
