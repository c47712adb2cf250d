package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"capnproto.org/go/capnp/v3"
	"capnproto.org/go/capnp/v3/rpc"
	"capnproto.org/go/capnp/v3/server"
)

// The method `ping` of the interface Echo in tests/capnp/lab.capnp.
var (
	ping     = capnp.Method{InterfaceID: 0xdb08937b50389a99, MethodID: 0}
	oneField = capnp.ObjectSize{DataSize: 8}
)

func serve(path string) error {
	echo := capnp.NewClient(server.New([]server.Method{{
		Method: ping,
		Impl: func(_ context.Context, call *server.Call) error {
			results, err := call.AllocResults(oneField)
			if err == nil {
				results.SetUint64(0, call.Args().Uint64(0)+1)
			}
			return err
		},
	}}, nil, nil))
	listener, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	fmt.Println("up")
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		rpc.NewConn(rpc.NewStreamTransport(conn), &rpc.Options{BootstrapClient: echo.AddRef()})
	}
}

func calls(path string, atOnce []uint64) error {
	socket, err := net.Dial("unix", path)
	if err != nil {
		return err
	}
	conn := rpc.NewConn(rpc.NewStreamTransport(socket), nil)
	defer conn.Close()
	ctx := context.Background()
	echo := conn.Bootstrap(ctx)

	// flight sends count calls, and then waits for all of them
	flight := func(count uint64) error {
		answers := make([]*capnp.Answer, count)
		for n := range count {
			answer, release := echo.SendCall(ctx, capnp.Send{
				Method: ping, ArgsSize: oneField,
				PlaceArgs: func(s capnp.Struct) error { s.SetUint64(0, n); return nil },
			})
			defer release()
			answers[n] = answer
		}
		for n, answer := range answers {
			results, err := answer.Struct()
			if err != nil {
				return err
			}
			if results.Uint64(0) != uint64(n)+1 {
				return fmt.Errorf("ping gave %d for %d", results.Uint64(0), n)
			}
		}
		return nil
	}

	for _, count := range atOnce {
		done := 0.0
		began := time.Now()
		for time.Since(began) < time.Second {
			if err := flight(count); err != nil {
				return err
			}
			done += float64(count)
		}
		fmt.Printf("%.0f ", done/time.Since(began).Seconds())
	}
	fmt.Println()
	return nil
}
