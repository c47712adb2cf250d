@0x9faea52991429172;
# Calls to Python functions and objects that have no schema.

interface HostObject {
  # A function, or an object with methods. Arguments and results are plain data: JSON as defined in
  # `wetware/base/values/plain_data.py`. Wetware's own programs replace the messages of `call` by frames
  # (`wetware/capnp/rpc/core/frames.py`) if both ends of a connection ask for that.

  call @0 (method :Text, arguments :Data, number :Text, handles :List(HostObject), secret :UInt64,
           shapes :Data, parts :Data, acceptsParts :Bool)
    -> (result :Data, raised :Text, message :Text, handles :List(HostObject), shape :Data, traceback :Text,
        parts :Data);
  # Call a method, or the function itself if `method` is empty. `arguments` contains a list of positional
  # arguments and a mapping of keyword arguments. If the caller caused an exception, `raised` is its type and
  # `message` its text; otherwise `raised` is empty. `number` is an optional idempotency key, which is the
  # same for each retry of a call.
  #
  # `handles` has the capabilities, of any interface, for the placeholders in the plain data
  # (`wetware/spawn/calls/handles.py`). A reply with both `raised` and `result` is *extended*: `result` contains the
  # name of a listed exception, its fields, and the places of the handles. If `raised` is "Handles", the call
  # has succeeded, the name is empty, and the result stands in place of the fields.
  #
  # `parts` has large bytes and texts that were taken out of the plain data, which then names their places
  # (`wetware/base/values/raw_parts.py`). A reply has parts or raw arrays only if the call has `acceptsParts`.
  # Whatever forwards a call without covering its parts must leave out both fields.
  #
  # Only actors read the other fields. If `secret` is the number that the actor has given to its creator, any
  # exception has its type, its text and a `traceback`. `shapes` offers the types of the arguments, and asks
  # for the `shape` of the result (`wetware/spawn/calls/offered_types.py`).
}

interface GuestCalls {
  # What the bootstrap capability of a guest's connection offers for its calls.

  takeReply @0 (number :UInt64) -> (result :Data, raised :Text, message :Text, handles :List(HostObject));
  # Obsolete: it always fails. Saved interpreters call it only for a reply to `call-object` (`guest.wit`).

  setIdle @1 (idle :Bool) -> ();
  # Say whether an interpreter is between snippets. Calls to its objects then fail, instead of waiting.
}
