// A compiled benchmark client, so that the client's language does not affect a comparison of servers.
//
//	client keep-etcd HOST:PORT WHAT CLIENTS SECONDS   put, get, swap (a transaction) or watch, with etcd
//	client keep SOCKET INTERFACE WHAT CLIENTS SECONDS the same with a store of wetware
//	client serve SOCKET                               serves an Echo on go-capnp, until its standard input ends
//	client calls SOCKET                               calls an Echo
//
// For puts, it prints the rate per second and the median latency in milliseconds. For calls, it prints the
// rate per second, both sequentially and with 1,000 in flight.
package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func number(word string) int {
	value, err := strconv.Atoi(word)
	if err != nil {
		panic(err)
	}
	return value
}

func seconds(word string) time.Duration {
	value, err := strconv.ParseFloat(word, 64)
	if err != nil {
		panic(err)
	}
	return time.Duration(value * float64(time.Second))
}

func main() {
	var err error
	switch words := os.Args[1:]; words[0] {
	case "keep-etcd":
		client, wrong := clientv3.New(
			clientv3.Config{Endpoints: []string{words[1]}, DialTimeout: 10 * time.Second})
		if wrong != nil {
			panic(wrong)
		}
		err = keep(etcdStore{client}, words[2], number(words[3]), seconds(words[4]))
	case "keep":
		id, wrong := strconv.ParseUint(words[2], 0, 64)
		if wrong != nil {
			panic(wrong)
		}
		store, wrong := dialStore(words[1], id)
		if wrong != nil {
			panic(wrong)
		}
		err = keep(store, words[3], number(words[4]), seconds(words[5]))
	case "serve":
		err = serve(words[1])
	case "calls":
		err = calls(words[1], []uint64{1, 1000})
	default:
		err = fmt.Errorf("there is no %q", words[0])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
