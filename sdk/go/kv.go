package ww

import (
	"context"
	"errors"

	"capnproto.org/go/capnp/v3"

	"ww/api"
)

// KV is the cluster's store of keys and values, or the part of it that was granted. See docs/store.md; API has the
// methods that are not here.
type KV struct{ API api.Store }

// KV is the store of keys and values; its calls fail with ErrNotGranted where none was granted.
func (s *Session) KV() KV { return KV{api.Store(s.Extra("store"))} }

// ErrCompacted is what a watch returns where changes after its version are not kept any more: read the items anew.
var ErrCompacted = errors.New("ww: some changes after this version are not kept any more")

// Item is a key with its value; Version is that of its last write.
type Item struct {
	Key     string
	Value   []byte
	Version uint64
}

// Event is a change of a key: its new value, or its deletion.
type Event struct {
	Item
	Deleted bool
}

// Writes are writes that happen together, if each key of Expect has the version that is named: 0 for a key that does not
// exist.
type Writes struct {
	Expect map[string]uint64
	Put    map[string][]byte
	Delete []string
	Lease  *Lease // at its end, what was put is deleted
}

// Committed is what came of Writes. Where Done is false, nothing was written, and Found has the expected keys as they are.
type Committed struct {
	Done    bool
	Version uint64
	Found   []Item
}

// Lease lasts until End, or until this process or its node has died. Number is not a fencing token: use the version
// of the write that took the lock.
type Lease struct {
	Number uint64
	client api.Lease
}

// Get is the item of a key; nil where the key does not exist.
func (k KV) Get(ctx context.Context, key string) (*Item, error) {
	if !k.API.IsValid() {
		return nil, ErrNotGranted
	}
	answer, release := k.API.Get(ctx, func(p api.Store_get_Params) error {
		keys, err := p.NewKeys(1)
		if err != nil {
			return err
		}
		return keys.Set(0, key)
	})
	defer release()
	results, err := answer.Struct()
	if err != nil {
		return nil, err
	}
	found, err := results.Items()
	if err != nil || found.Len() == 0 {
		return nil, err
	}
	item, err := itemOf(found.At(0))
	return &item, err
}

// Items are those whose keys begin with prefix, by key.
func (k KV) Items(ctx context.Context, prefix string) ([]Item, error) {
	var items []Item
	for after, more := "", true; more; {
		if !k.API.IsValid() {
			return nil, ErrNotGranted
		}
		answer, release := k.API.List(ctx, func(p api.Store_list_Params) error {
			if err := p.SetPrefix(prefix); err != nil {
				return err
			}
			return p.SetAfter(after)
		})
		results, err := answer.Struct()
		if err == nil {
			var found capnp.StructList[api.Item]
			if found, err = results.Items(); err == nil {
				items, err = itemsOf(items, found)
			}
		}
		if err != nil {
			release()
			return nil, err
		}
		more = results.More()
		release()
		if len(items) > 0 {
			after = items[len(items)-1].Key
		}
	}
	return items, nil
}

// Put writes a value, and gives its version.
func (k KV) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	committed, err := k.Commit(ctx, Writes{Put: map[string][]byte{key: value}})
	return committed.Version, err
}

// Delete deletes keys, together; those that do not exist are ignored.
func (k KV) Delete(ctx context.Context, keys ...string) error {
	_, err := k.Commit(ctx, Writes{Delete: keys})
	return err
}

// Commit does all writes, or none where a key does not have its expected version.
func (k KV) Commit(ctx context.Context, writes Writes) (Committed, error) {
	if !k.API.IsValid() {
		return Committed{}, ErrNotGranted
	}
	answer, release := k.API.Commit(ctx, func(p api.Store_commit_Params) error {
		message, err := p.NewTransaction()
		if err != nil {
			return err
		}
		return writes.fill(message)
	})
	defer release()
	results, err := answer.Struct()
	if err != nil {
		return Committed{}, err
	}
	found, err := results.Found()
	if err != nil {
		return Committed{}, err
	}
	items, err := itemsOf(nil, found)
	return Committed{results.Done(), results.Revision(), items}, err
}

func (w Writes) fill(message api.Transaction) error {
	expected, err := message.NewExpected(int32(len(w.Expect)))
	if err != nil {
		return err
	}
	at := 0
	for key, version := range w.Expect {
		expected.At(at).SetVersion(version)
		if err := expected.At(at).SetKey(key); err != nil {
			return err
		}
		at++
	}
	puts, err := message.NewPuts(int32(len(w.Put)))
	if err != nil {
		return err
	}
	at = 0
	for key, value := range w.Put {
		if err := puts.At(at).SetKey(key); err != nil {
			return err
		}
		if err := puts.At(at).SetValue(value); err != nil {
			return err
		}
		at++
	}
	deletes, err := message.NewDeletes(int32(len(w.Delete)))
	if err != nil {
		return err
	}
	for at, key := range w.Delete {
		if err := deletes.Set(at, key); err != nil {
			return err
		}
	}
	if w.Lease != nil {
		message.SetLease(w.Lease.Number)
	}
	return nil
}

// Changes waits for changes, after a version, of keys that begin with prefix. It gives them, oldest first, and the version
// to go on from. Begin with the Version of what was read, or of what was written.
func (k KV) Changes(ctx context.Context, prefix string, since uint64) ([]Event, uint64, error) {
	if !k.API.IsValid() {
		return nil, since, ErrNotGranted
	}
	answer, release := k.API.Watch(ctx, func(p api.Store_watch_Params) error {
		p.SetSince(since)
		return p.SetPrefix(prefix)
	})
	defer release()
	results, err := answer.Struct()
	if err != nil {
		return nil, since, err
	}
	if results.Compacted() {
		return nil, since, ErrCompacted
	}
	found, err := results.Events()
	if err != nil {
		return nil, since, err
	}
	events := make([]Event, found.Len())
	for at := range events {
		event := found.At(at)
		if events[at].Key, err = event.Key(); err != nil {
			return nil, since, err
		}
		events[at].Version = event.Version()
		events[at].Deleted = event.Which() == api.Event_Which_deleted
		if !events[at].Deleted {
			value, err := event.Put()
			if err != nil {
				return nil, since, err
			}
			events[at].Value = append([]byte{}, value...)
		}
	}
	return events, results.Revision(), nil
}

// Lease takes a lease. Its seconds, 1 to 86,400, count only where this process's node cannot be reached.
func (k KV) Lease(ctx context.Context, seconds float64) (*Lease, error) {
	if !k.API.IsValid() {
		return nil, ErrNotGranted
	}
	answer, release := k.API.Lease(ctx, func(p api.Store_lease_Params) error {
		p.SetSeconds(seconds)
		return nil
	})
	defer release()
	results, err := answer.Struct()
	if err != nil {
		return nil, err
	}
	return &Lease{results.Number(), results.Lease().AddRef()}, nil
}

// End ends the lease, and deletes what was written with it.
func (l *Lease) End(ctx context.Context) error {
	answer, release := l.client.End(ctx, nil)
	defer release()
	_, err := answer.Struct()
	l.client.Release()
	return err
}

func itemOf(found api.Item) (Item, error) {
	key, err := found.Key()
	if err != nil {
		return Item{}, err
	}
	value, err := found.Value()
	return Item{key, append([]byte{}, value...), found.Version()}, err
}

func itemsOf(items []Item, found capnp.StructList[api.Item]) ([]Item, error) {
	for at := 0; at < found.Len(); at++ {
		item, err := itemOf(found.At(at))
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}
