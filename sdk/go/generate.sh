#!/bin/sh
# Generates `api` from the project's schemas. Needs `capnp`, and Go's plug-in for it:
#   go install capnproto.org/go/capnp/v3/capnpc-go@v3.1.0-alpha.1
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here"
std=$(go list -m -f '{{.Dir}}' capnproto.org/go/capnp/v3)/std
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for file in blobs capstore channel cluster core http process store tcp; do
    # The Go annotations go into copies, so that the schemas stay language-neutral.
    {
        sed -n 1p "../../src/wetware/schema/$file.capnp"
        echo 'using Go = import "/go.capnp"; $Go.package("api"); $Go.import("ww/api");'
        # `Member` is used between nodes only, and would need the Raft schema
        # All files share one Go package, in which `State` is the enum of process.capnp.
        sed -e 1d -e 's/^\(struct\|interface\) State {/\1 State $Go.name("SavedState") {/' \
            -e '/^using Raft/d' -e '/^interface Member /,/^}/d' "../../src/wetware/schema/$file.capnp"
    } > "$work/$file.capnp"
done
cd "$work"
capnp compile -I "$std" "-ogo:$here/api" -- *.capnp
