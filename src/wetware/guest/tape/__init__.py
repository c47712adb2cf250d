"""Records the inputs of a durable function's turn on a *tape*, so that a repeated turn takes the same path.

The node stores the tape (`work/node/function_tape.py`), the replies and the HTTP responses, but only the
guest orders them. Invariants:

1. The function gets one *event* at a time: a reply, timers, an answer, a ready socket or its cancellation.
   It gets it when it is idle, or else after a recorded number of the loop's iterations.
2. The tape is stored before each effect: a call, a write to a socket, or a question.
3. A replay takes its events and clock values from the tape, and sends nothing new until it has ended.
4. At an input that cannot be recorded, the tape *stops* for the rest of the turn. Events then pass at once.
5. Finalizers that the garbage collector runs, and their tasks, do not count as the function.

`core.py` is the tape itself. `link.py` exchanges it with the node, `events.py` gives events to the loop, and
`calls.py`, `clocks.py`, `sockets.py` and `tasks.py` each take control of one kind of input. `recorder.py`
connects them for `guest/functions.py`. `responses.py` finds what random bytes depend on in a response.

Tests: `tests/guest/test_tape.py`, `tests/work/test_function_tape.py`.
"""
