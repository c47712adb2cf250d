"""Small components in text form, with exports and imports of their own types."""

ALLOCATOR = """(core module $allocator
    (memory (export "memory") 1) (global $next (mut i32) (i32.const 1024))
    (func (export "reset") (param i32) (global.set $next (i32.const 1024)))
    (func (export "realloc") (param i32 i32 i32 i32) (result i32) (local $at i32) (local $missing i32)
      (local.set $at (i32.and (i32.add (global.get $next) (i32.const 7)) (i32.const -8)))
      (global.set $next (i32.add (local.get $at) (local.get 3)))
      (local.set $missing (i32.sub (i32.shr_u (global.get $next) (i32.const 16)) (memory.size)))
      (if (i32.ge_s (local.get $missing) (i32.const 0))
        (then (drop (memory.grow (i32.add (local.get $missing) (i32.const 1))))))
      (local.get $at)))
  (core instance $allocator (instantiate $allocator))
  (alias core export $allocator "memory" (core memory $memory))
  (alias core export $allocator "realloc" (core func $realloc))
  (alias core export $allocator "reset" (core func $reset))"""
OPTIONS = "(memory $memory) (realloc $realloc)"


def named(name, definition):
    """Return the definition of a type `$name`. A function's records, variants and flags need names."""
    return f'(type ${name}-defined {definition}) (import "{name}" (type ${name} (eq ${name}-defined)))'


def mirror(element, types="", interface="test:plugin/peer@1.0.0"):
    """Return a component whose functions pass on a list of `element`.

    `echo` returns it, and `relay` returns what the import `echo` makes of it. `forge` returns, and `smuggle`
    passes to the import, the list that some bytes describe: its address and length are their first words.
    """
    kind = f"(list {element})"
    signature, forged = f'(param "items" {kind}) (result {kind})', f'(param "b" (list u8)) (result {kind})'

    def export(name, signature):
        lifted = f'(core func $main "{name}") {OPTIONS} (post-return $reset)'
        return f'(func (export "{name}") {signature} (canon lift {lifted}))'

    return f"""(component {types}
      (import "{interface}" (instance $peer (export "echo" (func {signature}))))
      {ALLOCATOR}
      (core func $echo (canon lower (func $peer "echo") {OPTIONS}))
      (core module $main (import "" "memory" (memory 0)) (import "" "echo" (func $echo (param i32 i32 i32)))
        (func (export "echo") (param i32 i32) (result i32)
          (i32.store (i32.const 0) (local.get 0)) (i32.store (i32.const 4) (local.get 1)) (i32.const 0))
        (func $relay (export "relay") (param i32 i32) (result i32)
          (call $echo (local.get 0) (local.get 1) (i32.const 0)) (i32.const 0))
        (func (export "forge") (param i32 i32) (result i32) (local.get 0))
        (func (export "smuggle") (param i32 i32) (result i32)
          (call $relay (i32.load (local.get 0)) (i32.load offset=4 (local.get 0)))))
      (core instance $main (instantiate $main
        (with "" (instance (export "memory" (memory $memory)) (export "echo" (func $echo))))))
      {export("echo", signature)} {export("relay", signature)}
      {export("forge", forged)} {export("smuggle", forged)})""".encode()


CALCULATOR = f"""(component
  {named("rights", '(flags "read" "write-all")')} {named("problem", '(enum "too-big")')}
  {ALLOCATOR}
  (core module $main (import "" "memory" (memory 0)) (global $calls (mut i32) (i32.const 0))
    (data (i32.const 100) "odd")
    (func (export "add") (param i32 i32) (result i32) (i32.add (local.get 0) (local.get 1)))
    (func (export "same") (param i32) (result i32) (local.get 0))
    (func (export "count") (result i32)
      (global.set $calls (i32.add (global.get $calls) (i32.const 1))) (global.get $calls))
    (func (export "half") (param i32) (result i32)
      (i32.store (i32.const 0) (i32.and (local.get 0) (i32.const 1)))
      (i32.store (i32.const 4) (select (i32.const 100) (i32.shr_u (local.get 0) (i32.const 1))
        (i32.load (i32.const 0))))
      (i32.store (i32.const 8) (i32.const 3)) (i32.const 0))
    (func (export "check") (param i32) (result i32) (i32.store (i32.const 0) (local.get 0)) (i32.const 0))
    (func (export "add3") (param i32 i32 i32) (result i32) (i32.const 0))
    (func $crash (export "crash") unreachable)
    (func (export "spin") (loop (br 0))))
  (core instance $main (instantiate $main (with "" (instance (export "memory" (memory $memory))))))
  (func $add (param "a" s32) (param "the-other" s32) (result s32) (canon lift (core func $main "add")))
  (func $count (result u32) (canon lift (core func $main "count")))
  (func $half (param "n" u32) (result (result u32 (error string)))
    (canon lift (core func $main "half") {OPTIONS}))
  (func $check (param "n" u32) (result (result (error $problem)))
    (canon lift (core func $main "check") {OPTIONS}))
  (func $same (param "rights" $rights) (result $rights) (canon lift (core func $main "same")))
  (func $unclear (param "n" (option (option u8))) (result u32) (canon lift (core func $main "add3")))
  (func $crash (canon lift (core func $main "crash")))
  (func $spin (canon lift (core func $main "spin")))
  (instance $math (export "add" (func $add)) (export "half" (func $half)) (export "next" (func $count)))
  (instance $queue (export "next" (func $count)))
  (export "test:plugin/math" (instance $math)) (export "test:plugin/work-queue" (instance $queue))
  (export "call" (func $count)) (export "same" (func $same)) (export "check" (func $check))
  (export "unclear" (func $unclear)) (export "crash" (func $crash)) (export "spin" (func $spin)))""".encode()
