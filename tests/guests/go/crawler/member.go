package main

import (
	"context"
	"errors"
	"io"
	"log"
	"sync"
	"time"

	"capnproto.org/go/capnp/v3"
	"capnproto.org/go/capnp/v3/server"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

const (
	raftInterface = 0xbfb4702210603dcb
	patience      = time.Second // the retry interval for messages that may be lost
)

// member is one of a Raft group, which its peers reach as a capability.
type member struct {
	id      uint64
	node    raft.Node
	find    func(id uint64) (capnp.Client, error)
	apply   func(entry []byte)
	mine    capnp.Client
	joining sync.Mutex // Raft takes one change of its members at a time, and drops others

	mutex  sync.Mutex
	peers  map[uint64]capnp.Client
	voters []uint64
	change chan struct{} // closed and replaced when the voters have changed
}

// newMember makes the first member of a group, or one that is to join.
func newMember(id uint64, first bool, find func(uint64) (capnp.Client, error), apply func([]byte)) *member {
	m := &member{id: id, find: find, apply: apply, peers: map[uint64]capnp.Client{}, change: make(chan struct{})}
	storage := raft.NewMemoryStorage()
	config := &raft.Config{
		ID: id, ElectionTick: 30, HeartbeatTick: 3, Storage: storage, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 64,
		PreVote: true, CheckQuorum: true, Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}
	if first {
		m.node = raft.StartNode(config, []raft.Peer{{ID: id}})
	} else {
		m.node = raft.RestartNode(config)
	}
	m.mine = m.serve()
	go m.run(storage)
	return m
}

func (m *member) run(storage *raft.MemoryStorage) {
	ticker := time.NewTicker(50 * time.Millisecond)
	for {
		select {
		case <-ticker.C:
			m.node.Tick()
		case ready := <-m.node.Ready():
			if !raft.IsEmptyHardState(ready.HardState) {
				check("state", storage.SetHardState(ready.HardState))
			}
			check("append", storage.Append(ready.Entries))
			for _, message := range ready.Messages {
				go m.send(message)
			}
			for _, entry := range ready.CommittedEntries {
				m.commit(entry)
			}
			m.node.Advance()
		}
	}
}

func (m *member) commit(entry raftpb.Entry) {
	if entry.Type == raftpb.EntryNormal {
		if len(entry.Data) > 0 {
			m.apply(entry.Data)
		}
		return
	}
	var change raftpb.ConfChange
	check("change", change.Unmarshal(entry.Data))
	state := m.node.ApplyConfChange(change)
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.voters = state.Voters
	close(m.change)
	m.change = make(chan struct{})
}

// await waits until the voters are as wanted, and has `again` called while they are not; those that there are.
func (m *member) await(wanted func([]uint64) bool, again func()) []uint64 {
	for {
		m.mutex.Lock()
		voters, change := m.voters, m.change
		m.mutex.Unlock()
		if wanted(voters) {
			return voters
		}
		again()
		select {
		case <-change:
		case <-time.After(patience):
		}
	}
}

// --- its peers ---
func (m *member) peer(id uint64) (capnp.Client, error) {
	m.mutex.Lock()
	known, ok := m.peers[id]
	m.mutex.Unlock()
	if ok {
		return known, nil
	}
	found, err := m.find(id)
	if err == nil {
		m.mutex.Lock()
		m.peers[id] = found
		m.mutex.Unlock()
	}
	return found, err
}

// send sends one message; Raft resends lost messages.
func (m *member) send(message raftpb.Message) {
	content, err := message.Marshal()
	check("marshal", err)
	peer, err := m.peer(message.To)
	if err == nil {
		_, release, failed := call(context.Background(), peer, 2, 1, func(p capnp.Struct) error {
			return p.SetData(0, content)
		})
		release()
		err = failed
	}
	if err != nil {
		m.node.ReportUnreachable(message.To)
	}
}

// add has a group take this member in.
func (m *member) add(ctx context.Context, group capnp.Client) {
	_, release, err := call(ctx, group, 0, 1, func(p capnp.Struct) error {
		capability := capnp.NewInterface(p.Segment(), p.Message().CapTable().Add(m.mine.AddRef()))
		return p.SetPtr(0, capability.ToPtr())
	})
	defer release()
	check("add", err)
}

// serve makes the capability: Raft.add, send and id.
func (m *member) serve() capnp.Client {
	method := func(number uint16, run func(context.Context, *server.Call) error) server.Method {
		return server.Method{Method: capnp.Method{InterfaceID: raftInterface, MethodID: number}, Impl: run}
	}
	return capnp.NewClient(server.New([]server.Method{method(0, m.onAdd), method(2, m.onSend), method(6, m.onID)}, nil, nil))
}

func (m *member) onAdd(ctx context.Context, call *server.Call) error {
	node, err := call.Args().Ptr(0)
	if err != nil {
		return err
	}
	joining := node.Interface().Client().AddRef()
	call.Go()
	id := memberID(ctx, joining)
	if id == m.id {
		return errors.New("this member is in the group already")
	}
	m.joining.Lock()
	defer m.joining.Unlock()
	m.mutex.Lock()
	m.peers[id] = joining
	m.mutex.Unlock()
	m.await(func(voters []uint64) bool {
		for _, voter := range voters {
			if voter == id {
				return true
			}
		}
		return false
	}, func() { m.node.ProposeConfChange(ctx, raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeID: id}) })
	_, err = call.AllocResults(capnp.ObjectSize{PointerCount: 2})
	return err
}

func (m *member) onSend(ctx context.Context, call *server.Call) error {
	pointer, err := call.Args().Ptr(0)
	if err != nil {
		return err
	}
	var message raftpb.Message
	if err := message.Unmarshal(pointer.Data()); err != nil {
		return err
	}
	if err := m.node.Step(ctx, message); err != nil {
		return err
	}
	_, err = call.AllocResults(capnp.ObjectSize{PointerCount: 2})
	return err
}

func (m *member) onID(_ context.Context, call *server.Call) error {
	results, err := call.AllocResults(capnp.ObjectSize{DataSize: 8})
	if err == nil {
		results.SetUint64(0, m.id)
	}
	return err
}

func memberID(ctx context.Context, client capnp.Client) uint64 {
	results, release, err := call(ctx, client, 6, 0, nil)
	defer release()
	check("id", err)
	return results.Uint64(0)
}

// call makes a call of a member; its results last until the release.
func call(
	ctx context.Context, member capnp.Client, method, pointers uint16, fill func(capnp.Struct) error,
) (capnp.Struct, capnp.ReleaseFunc, error) {
	answer, release := member.SendCall(ctx, capnp.Send{
		Method:    capnp.Method{InterfaceID: raftInterface, MethodID: method},
		ArgsSize:  capnp.ObjectSize{PointerCount: pointers},
		PlaceArgs: fill,
	})
	results, err := answer.Struct()
	return results, release, err
}
