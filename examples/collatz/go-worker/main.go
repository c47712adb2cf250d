// Counts the Collatz steps of each number in the channel "items", and reports them to "results".
package main

import (
	"context"
	"log"

	"capnproto.org/go/capnp/v3"

	"worker/collatz_capnp"
	"ww"
	"ww/api"
)

func steps(number uint64) (count uint32) {
	if number == 0 {
		panic("0 never reaches 1")
	}
	for ; number != 1; count++ {
		if number%2 == 0 {
			number /= 2
		} else {
			number = 3*number + 1
		}
	}
	return count
}

func main() {
	ctx := context.Background()
	session, err := ww.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}
	items := ww.Channel{API: api.Chan(session.Extra("items"))}
	results := collatz_capnp.Results(session.Extra("results"))

	process := func(value capnp.Ptr) error {
		number := collatz_capnp.Item(value.Struct()).Number()
		count := steps(uint64(number))
		reply, release := results.Record(ctx, func(params collatz_capnp.Results_record_Params) error {
			params.SetNumber(number)
			params.SetSteps(count)
			return nil
		})
		defer release()
		_, err := reply.Struct()
		return err // nil acknowledges the item
	}
	for open := true; open; {
		if open, err = items.Receive(ctx, process); err != nil {
			log.Fatal(err)
		}
	}
}
