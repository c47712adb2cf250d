package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"capnproto.org/go/capnp/v3"
	"capnproto.org/go/capnp/v3/rpc"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A keeper is a key-value store under test.
type keeper interface {
	put(key string) error
	get(key string) error
	// swap writes a key if it has the version that the last swap of the key returned.
	swap(key string, version uint64) (uint64, error)
	// watch sends the time of each change of a key.
	watch(key string, changes chan<- time.Time) error
}

func keep(store keeper, what string, clients int, lasting time.Duration) error {
	switch what {
	case "put":
		return measure(clients, lasting, store.put)
	case "get":
		for one := range clients {
			if err := store.put(fmt.Sprint("key ", one)); err != nil {
				return err
			}
		}
		return measure(clients, lasting, store.get)
	case "swap":
		versions := make(map[string]*uint64)
		for one := range clients {
			versions[fmt.Sprint("key ", one)] = new(uint64)
		}
		versions["first"] = new(uint64)
		for key, version := range versions {
			if err := store.put(key); err != nil {
				return err
			}
			found, err := store.swap(key, 0)
			if err != nil {
				return err
			}
			*version = found
		}
		return measure(clients, lasting, func(key string) error {
			before := versions[key]
			after, err := store.swap(key, *before)
			if err == nil && after <= *before {
				err = fmt.Errorf("version %d follows %d", after, *before)
			}
			*before = after
			return err
		})
	case "watch":
		return watch(store, lasting)
	}
	return fmt.Errorf("there is no %q", what)
}

// watch prints the changes per second, and the median latency in milliseconds from the start of a put to its
// event.
func watch(store keeper, lasting time.Duration) error {
	changes := make(chan time.Time, 1)
	failed := make(chan error, 1)
	go func() { failed <- store.watch("watched", changes) }()
	time.Sleep(100 * time.Millisecond) // let the watch start
	var times []float64
	began := time.Now()
	for time.Since(began) < lasting {
		at := time.Now()
		if err := store.put("watched"); err != nil {
			return err
		}
		select {
		case seen := <-changes:
			times = append(times, seen.Sub(at).Seconds()*1000)
		case err := <-failed:
			return err
		}
	}
	slices.Sort(times)
	fmt.Printf("%.1f %.3f\n", float64(len(times))/time.Since(began).Seconds(), times[len(times)/2])
	return nil
}

// --- etcd

type etcdStore struct{ client *clientv3.Client }

func (s etcdStore) put(key string) error {
	_, err := s.client.Put(context.Background(), key, string(value))
	return err
}

func (s etcdStore) get(key string) error {
	found, err := s.client.Get(context.Background(), key)
	if err == nil && len(found.Kvs) != 1 && key != "first" {
		err = fmt.Errorf("%s is not there", key)
	}
	return err
}

func (s etcdStore) swap(key string, version uint64) (uint64, error) {
	transaction := s.client.Txn(context.Background())
	if version != 0 {
		transaction = transaction.If(clientv3.Compare(clientv3.ModRevision(key), "=", int64(version)))
	}
	done, err := transaction.Then(clientv3.OpPut(key, string(value))).Commit()
	if err != nil {
		return 0, err
	}
	if !done.Succeeded {
		return 0, fmt.Errorf("%s has another version than %d", key, version)
	}
	return uint64(done.Header.Revision), nil
}

func (s etcdStore) watch(key string, changes chan<- time.Time) error {
	for answer := range s.client.Watch(context.Background(), key) {
		if err := answer.Err(); err != nil {
			return err
		}
		for range answer.Events {
			changes <- time.Now()
		}
	}
	return fmt.Errorf("the watch has ended")
}

// --- wetware: store.capnp

type wetwareStore struct {
	store capnp.Client
	id    uint64
}

const (
	getMethod    = 0
	commitMethod = 2
	watchMethod  = 3
)

func dialStore(path string, id uint64) (wetwareStore, error) {
	socket, err := net.Dial("unix", path)
	if err != nil {
		return wetwareStore{}, err
	}
	conn := rpc.NewConn(rpc.NewStreamTransport(socket), nil)
	return wetwareStore{conn.Bootstrap(context.Background()), id}, nil
}

// call sends a call, and passes its results to use before releasing them.
func (s wetwareStore) call(
	method uint16, size capnp.ObjectSize, place func(capnp.Struct) error, use func(capnp.Struct) error,
) error {
	answer, release := s.store.SendCall(context.Background(), capnp.Send{
		Method: capnp.Method{InterfaceID: s.id, MethodID: method}, ArgsSize: size, PlaceArgs: place,
	})
	defer release()
	results, err := answer.Struct()
	if err != nil {
		return err
	}
	return use(results)
}

func text(s capnp.Struct, index uint16, content string) error {
	made, err := capnp.NewText(s.Segment(), content)
	if err != nil {
		return err
	}
	return s.SetPtr(index, made.ToPtr())
}

// one allocates a list of one struct, and returns the struct.
func one(s capnp.Struct, index uint16, size capnp.ObjectSize) (capnp.Struct, error) {
	list, err := capnp.NewCompositeList(s.Segment(), size, 1)
	if err != nil {
		return capnp.Struct{}, err
	}
	return list.Struct(0), s.SetPtr(index, list.ToPtr())
}

func (s wetwareStore) commit(key string, version uint64) (uint64, error) {
	var revision uint64
	err := s.call(commitMethod, capnp.ObjectSize{PointerCount: 1}, func(arguments capnp.Struct) error {
		transaction, err := capnp.NewStruct(arguments.Segment(), capnp.ObjectSize{DataSize: 8, PointerCount: 3})
		if err != nil {
			return err
		}
		if version != 0 {
			expected, err := one(transaction, 0, capnp.ObjectSize{DataSize: 8, PointerCount: 1})
			if err != nil {
				return err
			}
			expected.SetUint64(0, version)
			if err := text(expected, 0, key); err != nil {
				return err
			}
		}
		put, err := one(transaction, 1, capnp.ObjectSize{PointerCount: 2})
		if err != nil {
			return err
		}
		if err := text(put, 0, key); err != nil {
			return err
		}
		content, err := capnp.NewData(put.Segment(), value)
		if err != nil {
			return err
		}
		if err := put.SetPtr(1, content.ToPtr()); err != nil {
			return err
		}
		return arguments.SetPtr(0, transaction.ToPtr())
	}, func(results capnp.Struct) error {
		if !results.Bit(0) {
			return fmt.Errorf("%s has another version than %d", key, version)
		}
		revision = results.Uint64(8)
		return nil
	})
	return revision, err
}

func (s wetwareStore) put(key string) error {
	_, err := s.commit(key, 0)
	return err
}

func (s wetwareStore) swap(key string, version uint64) (uint64, error) { return s.commit(key, version) }

func (s wetwareStore) get(key string) error {
	return s.call(getMethod, capnp.ObjectSize{PointerCount: 1}, func(arguments capnp.Struct) error {
		keys, err := capnp.NewTextList(arguments.Segment(), 1)
		if err != nil {
			return err
		}
		if err := keys.Set(0, key); err != nil {
			return err
		}
		return arguments.SetPtr(0, keys.ToPtr())
	}, func(results capnp.Struct) error {
		items, err := results.Ptr(0)
		if err == nil && items.List().Len() != 1 && key != "first" {
			err = fmt.Errorf("%s is not there", key)
		}
		return err
	})
}

func (s wetwareStore) watch(key string, changes chan<- time.Time) error {
	var since uint64
	if err := s.call(getMethod, capnp.ObjectSize{PointerCount: 1}, func(capnp.Struct) error { return nil },
		func(results capnp.Struct) error { since = results.Uint64(0); return nil }); err != nil {
		return err
	}
	for {
		err := s.call(watchMethod, capnp.ObjectSize{DataSize: 8, PointerCount: 1}, func(arguments capnp.Struct) error {
			arguments.SetUint64(0, since)
			return text(arguments, 0, key)
		}, func(results capnp.Struct) error {
			events, err := results.Ptr(0)
			if err != nil {
				return err
			}
			for range events.List().Len() {
				changes <- time.Now()
			}
			since = results.Uint64(0)
			return nil
		})
		if err != nil {
			return err
		}
	}
}
