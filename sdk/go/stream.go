package ww

import (
	"bytes"
	"errors"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"capnproto.org/go/capnp/v3"
)

// A host call costs more than handling a small message, so the stream minimises their number:
//
//    - Consecutive messages are sent in one write, as soon as no other goroutine is ready to run.
//    - A read takes all available data. If the previous read drained the stream, it waits before trying again.

const (
	closeTime = time.Second
	readSize  = 64 << 10
	writeSize = 256 << 10 // buffered bytes at which Encode blocks
)

// hostCodec frames messages on the byte stream to the host; it is a transport.Codec.
type hostCodec struct {
	*capnp.Decoder
	*capnp.Encoder // into the buffer below
	file           *os.File

	mu      sync.Mutex
	room    sync.Cond // signalled when the buffer has been written
	waiting bytes.Buffer
	leaving bytes.Buffer // used only by `write`
	writing bool         // a write is pending
	begin   chan struct{}
	closing bool
	err     error
}

func newHostCodec(file *os.File) (*hostCodec, error) {
	raw, err := file.SyscallConn()
	if err != nil {
		return nil, err
	}
	codec := &hostCodec{file: file, begin: make(chan struct{}, 1), Decoder: capnp.NewDecoder(&hostReader{raw: raw, buffer: make([]byte, readSize)})}
	codec.room.L = &codec.mu
	codec.Encoder = capnp.NewEncoder(&codec.waiting)
	go codec.write()
	return codec, nil
}

// Encode buffers a message, to be written together with those that follow immediately. A write error is
// returned by the next call, and the reader also sees the failure.
func (c *hostCodec) Encode(message *capnp.Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && !c.closing && c.waiting.Len() >= writeSize {
		c.room.Wait()
	}
	if size, err := message.TotalSize(); err == nil && size > writeSize {
		return c.encodeLarge(message)
	}
	if err := c.unusable(); err != nil {
		return err
	}
	if err := c.Encoder.Encode(message); err != nil {
		return err
	}
	c.wake()
	return nil
}

// encodeLarge writes a large message without copying it, after all earlier messages.
func (c *hostCodec) encodeLarge(message *capnp.Message) error {
	for c.writing && c.err == nil && !c.closing {
		c.room.Wait()
	}
	if err := c.unusable(); err != nil {
		return err
	}
	c.writing = true
	c.mu.Unlock()
	err := capnp.NewEncoder(c.file).Encode(message)
	c.mu.Lock()
	c.err = err
	c.writing = false
	if c.waiting.Len() > 0 && err == nil {
		c.wake()
	}
	c.room.Broadcast()
	return err
}

func (c *hostCodec) unusable() error {
	if c.err == nil && c.closing {
		return os.ErrClosed
	}
	return c.err
}

// wake schedules a write of the buffer. The caller holds the lock.
func (c *hostCodec) wake() {
	if !c.writing {
		c.writing = true
		c.begin <- struct{}{}
	}
}

// write runs as long as the stream is open.
func (c *hostCodec) write() {
	for range c.begin {
		runtime.Gosched() // let runnable goroutines add their messages
		c.flush()
	}
}

func (c *hostCodec) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && c.waiting.Len() > 0 {
		c.leaving, c.waiting = c.waiting, c.leaving
		c.mu.Unlock()
		_, err := c.file.Write(c.leaving.Bytes())
		if c.leaving.Reset(); c.leaving.Cap() > 2*writeSize {
			c.leaving = bytes.Buffer{} // do not retain the memory of a large message
		}
		c.mu.Lock()
		c.err = err
		c.room.Broadcast()
	}
	c.writing = false
	c.room.Broadcast()
}

// Close flushes the buffer, if the host accepts it, and closes the stream.
func (c *hostCodec) Close() error {
	c.mu.Lock()
	c.closing = true
	if c.writing {
		c.file.SetWriteDeadline(time.Now().Add(closeTime))
	}
	for c.writing && c.err == nil {
		c.room.Wait()
	}
	close(c.begin)
	c.mu.Unlock()
	return c.file.Close()
}

// hostReader reads ahead.
type hostReader struct {
	raw     syscall.RawConn
	buffer  []byte
	left    []byte
	drained bool // the last read took all data, so the next one may find none
}

func (r *hostReader) Read(into []byte) (int, error) {
	if len(r.left) > 0 {
		n := copy(into, r.left)
		r.left = r.left[n:]
		return n, nil
	}
	target := into
	if len(into) < len(r.buffer) {
		target = r.buffer
	}
	n, err := r.fill(target)
	if err != nil {
		return 0, err
	}
	if len(into) < len(r.buffer) {
		r.left = r.buffer[:n]
		n = copy(into, r.left)
		r.left = r.left[n:]
	}
	return n, nil
}

func (r *hostReader) fill(target []byte) (n int, err error) {
	failed := r.raw.Read(func(descriptor uintptr) bool {
		if r.drained {
			r.drained = false
			return false // wait first
		}
		n, err = syscall.Read(int(descriptor), target)
		return !errors.Is(err, syscall.EAGAIN)
	})
	switch {
	case failed != nil:
		return 0, failed
	case err != nil:
		return 0, err
	case n == 0:
		return 0, io.EOF
	}
	r.drained = n < len(target)
	return n, nil
}
