// Provides a Worker.
package main

import (
	"context"

	"capnproto.org/go/capnp/v3"

	"worker/work_capnp"
	"ww"
)

type worker struct{ work_capnp.Worker_Server }

func (worker) Double(_ context.Context, call work_capnp.Worker_double) error {
	item, err := call.Args().Item()
	if err != nil {
		return err
	}
	results, err := call.AllocResults()
	if err == nil {
		results.SetNumber(2 * item.Number())
	}
	return err
}

func main() {
	ctx := context.Background()
	session, err := ww.Connect(ctx)
	if err == nil {
		err = session.Provide(ctx, capnp.Client(work_capnp.Worker_ServerToClient(worker{})))
	}
	if err != nil {
		panic(err)
	}
	<-session.Done()
}
