// Package ww lets a guest call its host: it provides the granted session, and runs processes through it.
//
//	session, err := ww.Connect(ctx)
//	child, err := session.Executor().Spawn(ctx, ww.Command{Bytecode: program, Link: true})
//	code, err := child.Wait(ctx)
//
// A capability that was not granted is null: calls to it fail and have no effect. Compile a guest with
// GOOS=wasip1 GOARCH=wasm.
package ww

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"capnproto.org/go/capnp/v3"
	"capnproto.org/go/capnp/v3/rpc"
	"capnproto.org/go/capnp/v3/rpc/transport"

	"ww/api"
)

// Descriptor is the file descriptor of the host connection.
const Descriptor = 3

// Session holds all capabilities of a guest, and its connection to the host.
type Session struct {
	conn    *rpc.Conn
	init    api.ProcessInit
	message api.Session
	release capnp.ReleaseFunc
	close   sync.Once
}

// Dial opens the byte stream to the host. If descriptor 3 is a listener, it accepts a connection; otherwise
// it uses the descriptor itself.
func Dial() (*os.File, error) {
	descriptor := Descriptor
	if accepted, _, err := syscall.Accept(Descriptor); err == nil {
		descriptor = accepted
		syscall.Close(Descriptor) // the listener has only one connection
	}
	if err := syscall.SetNonblock(descriptor, true); err != nil {
		return nil, fmt.Errorf("ww: this process was given no connection to its host (descriptor %d): %w", Descriptor, err)
	}
	return os.NewFile(uintptr(descriptor), "host"), nil
}

// Connect opens the connection to the host and logs in. The session is valid until it is closed or the
// process ends.
func Connect(ctx context.Context) (*Session, error) {
	stream, err := Dial()
	if err != nil {
		return nil, err
	}
	codec, err := newHostCodec(stream)
	if err != nil {
		return nil, err
	}
	conn := rpc.NewConn(transport.New(codec), nil)
	bootstrap := conn.Bootstrap(ctx)
	answer, release := api.Terminal(bootstrap).Login(ctx, nil)
	results, err := answer.Struct()
	if err == nil {
		var message api.Session
		if message, err = results.Session(); err == nil {
			return &Session{conn: conn, init: api.ProcessInit(bootstrap), message: message, release: release}, nil
		}
	}
	release()
	bootstrap.Release()
	conn.Close()
	return nil, fmt.Errorf("ww: the host gives no session: %w", err)
}

// Close closes the connection, which invalidates every capability obtained through it.
func (s *Session) Close() error {
	var err error
	s.close.Do(func() {
		s.release()
		capnp.Client(s.init).Release()
		err = s.conn.Close()
	})
	return err
}

// Done returns a channel that is closed when either side ends the connection.
func (s *Session) Done() <-chan struct{} { return s.conn.Done() }

// API returns the underlying Cap'n Proto struct.
func (s *Session) API() api.Session { return s.message }

// Host returns the host name of the node's machine.
func (s *Session) Host() string {
	host, _ := s.message.Local().Host()
	return host
}

// Executor returns the executor. Its Valid method returns false if it was not granted.
func (s *Session) Executor() Executor { return Executor{s.message.Exec()} }

// View returns the cluster view. Its IsValid method returns false if it was not granted.
func (s *Session) View() api.View { return s.message.View() }

// CapStore returns the capability store. Its IsValid method returns false if it was not granted.
func (s *Session) CapStore() api.CapStore { return s.message.CapStore() }

// Extra returns the named capability. Its IsValid method returns false if it was not granted.
func (s *Session) Extra(name string) capnp.Client {
	extra, err := s.message.Extra()
	if err != nil {
		return capnp.Client{}
	}
	for i := 0; i < extra.Len(); i++ {
		if found, err := extra.At(i).Name(); err == nil && found == name {
			return extra.At(i).Client()
		}
	}
	return capnp.Client{}
}

// Names returns the names of the extra capabilities.
func (s *Session) Names() []string {
	extra, err := s.message.Extra()
	if err != nil {
		return nil
	}
	names := make([]string, extra.Len())
	for i := range names {
		names[i], _ = extra.At(i).Name()
	}
	return names
}

// Grant returns all capabilities of the session, to pass to a child as they are or after removing some.
func (s *Session) Grant() Grant {
	grant := Grant{Executor: s.Executor(), View: s.View(), CapStore: s.CapStore()}
	for _, name := range s.Names() {
		if grant.Extra == nil {
			grant.Extra = map[string]capnp.Client{}
		}
		grant.Extra[name] = s.Extra(name)
	}
	return grant
}

// Provide offers a capability to the holders of this process (see Process.Bootstrap). The session takes
// ownership of the reference.
func (s *Session) Provide(ctx context.Context, client capnp.Client) error {
	answer, release := s.init.Provide(ctx, func(p api.ProcessInit_provide_Params) error {
		return p.SetCapability(client)
	})
	defer release()
	_, err := answer.Struct()
	return err
}

// Process returns this process, which the guest or another holder can link, monitor or pause.
func (s *Session) Process(ctx context.Context) (Process, error) {
	answer, release := s.init.Process(ctx, nil)
	defer release()
	results, err := answer.Struct()
	if err != nil {
		return Process{}, err
	}
	return Process{results.Process().AddRef()}, nil
}

// ErrNotGranted is returned when the SDK detects a call to a capability that was not granted.
var ErrNotGranted = errors.New("ww: this capability was not granted")

// Bootstrap returns the host's bootstrap capability, which implements api.Terminal and api.ProcessInit.
func (s *Session) Bootstrap() capnp.Client { return capnp.Client(s.init) }
