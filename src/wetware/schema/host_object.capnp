@0x9faea52991429172;
# Calls to Python functions and objects that have no schema.

interface HostObject {
  # A function, or an object with methods. Arguments and results are plain data: JSON as defined in
  # `wetware/base/plain_data.py`.

  call @0 (method :Text, arguments :Data, number :Text) -> (result :Data, raised :Text, message :Text);
  # Call a method, or the function itself if `method` is empty. `arguments` contains a list of positional
  # arguments and a mapping of keyword arguments. If the caller caused an exception, `raised` is its type and
  # `message` its text; otherwise `raised` is empty. `number` is an optional idempotency key, which is the
  # same for each retry of a call.
}
