package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"capnproto.org/go/capnp/v3"
	"capnproto.org/go/capnp/v3/rpc"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const putMethod = 3 // of the interface Raft

var value = make([]byte, 100)

// measure runs concurrent clients, each of which writes its own key sequentially.
func measure(clients int, lasting time.Duration, put func(key string) error) error {
	if err := put("first"); err != nil {
		return err
	}
	began := time.Now()
	end := began.Add(lasting)
	times := make([][]float64, clients)
	failures := make(chan error, clients)
	var group sync.WaitGroup
	for one := range clients {
		group.Add(1)
		go func() {
			defer group.Done()
			for at := time.Now(); at.Before(end); at = time.Now() {
				if err := put(fmt.Sprint("key ", one)); err != nil {
					failures <- err
					return
				}
				times[one] = append(times[one], time.Since(at).Seconds()*1000)
			}
		}()
	}
	group.Wait()
	took := time.Since(began).Seconds()
	select {
	case err := <-failures:
		return err
	default:
	}
	all := slices.Concat(times...)
	slices.Sort(all)
	fmt.Printf("%.1f %.3f\n", float64(len(all))/took, all[len(all)/2])
	return nil
}

func etcd(address string, clients int, lasting time.Duration) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, DialTimeout: 10 * time.Second})
	if err != nil {
		return err
	}
	defer client.Close()
	text := string(value)
	return measure(clients, lasting, func(key string) error {
		_, err := client.Put(context.Background(), key, text)
		return err
	})
}

func raft(path string, id uint64, clients int, lasting time.Duration) error {
	socket, err := net.Dial("unix", path)
	if err != nil {
		return err
	}
	ctx := context.Background()
	conn := rpc.NewConn(rpc.NewStreamTransport(socket), nil)
	defer conn.Close()
	member := conn.Bootstrap(ctx)
	return measure(clients, lasting, func(key string) error {
		answer, release := member.SendCall(ctx, capnp.Send{
			Method:   capnp.Method{InterfaceID: id, MethodID: putMethod},
			ArgsSize: capnp.ObjectSize{PointerCount: 1},
			PlaceArgs: func(s capnp.Struct) error {
				item, err := capnp.NewStruct(s.Segment(), capnp.ObjectSize{PointerCount: 2})
				if err != nil {
					return err
				}
				for index, content := range [][]byte{[]byte(key), value} {
					data, err := capnp.NewData(s.Segment(), content)
					if err != nil {
						return err
					}
					if err := item.SetPtr(uint16(index), data.ToPtr()); err != nil {
						return err
					}
				}
				return s.SetPtr(0, item.ToPtr())
			},
		})
		defer release()
		_, err := answer.Struct()
		return err
	})
}
