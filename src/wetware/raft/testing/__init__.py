"""Test tools for Raft, which other packages' tests can use too.

`simulate` runs a cluster from a seed, `SimulatedDisk` is a faulty file system for a log, and `check` tests a
history of operations for linearizability.
"""

from wetware.raft.testing.disk import CrashedError, SimulatedDisk
from wetware.raft.testing.linearizability import Model, Operation, Register, Violation, check, check_register
from wetware.raft.testing.options import Options
from wetware.raft.testing.simulation import Result, Simulation, SimulationFailure, simulate

__all__ = [
    "CrashedError",
    "Model",
    "Operation",
    "Options",
    "Register",
    "Result",
    "SimulatedDisk",
    "Simulation",
    "SimulationFailure",
    "Violation",
    "check",
    "check_register",
    "simulate",
]
