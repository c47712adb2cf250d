package ww

import (
	"context"

	"capnproto.org/go/capnp/v3"

	"ww/api"
)

// Channel delivers each value to one receiver, with the semantics of Go's channels. If the handle is
// restricted, the methods that it does not permit fail.
type Channel struct{ API api.Chan }

// Send sends the value that put builds in the message's segment. It returns when the value is buffered or, on
// an unbuffered channel, when a receiver has it.
func (c Channel) Send(ctx context.Context, put func(*capnp.Segment) (capnp.Ptr, error)) error {
	answer, release := api.Sender(c.API).Send(ctx, func(p api.Sender_send_Params) error {
		value, err := put(p.Segment())
		if err != nil {
			return err
		}
		return p.SetValue(value)
	})
	defer release()
	_, err := answer.Struct()
	return err
}

// Receive passes the next value to keep, which must copy anything that it retains. open is false if the
// channel is closed and empty. If keep fails, or the process dies before it returns, the value is requeued.
func (c Channel) Receive(ctx context.Context, keep func(capnp.Ptr) error) (open bool, err error) {
	answer, release := api.Recver(c.API).Take(ctx, nil)
	defer release()
	taken, err := answer.Struct()
	if err != nil || !taken.Open() {
		return false, err
	}
	value, err := taken.Value()
	if err == nil {
		err = keep(value)
	}
	if err != nil {
		return true, err
	}
	accepted, releaseAccepted := taken.Delivery().Accept(ctx, nil)
	defer releaseAccepted()
	_, err = accepted.Struct()
	return true, err
}

// SendText sends a string.
func (c Channel) SendText(ctx context.Context, text string) error {
	return c.Send(ctx, func(segment *capnp.Segment) (capnp.Ptr, error) {
		value, err := capnp.NewText(segment, text)
		return value.ToPtr(), err
	})
}

// ReceiveText receives a string. open is false if the channel is closed and empty.
func (c Channel) ReceiveText(ctx context.Context) (text string, open bool, err error) {
	open, err = c.Receive(ctx, func(value capnp.Ptr) error {
		text = string(value.TextBytes())
		return nil
	})
	return text, open, err
}

// Close rejects further sends. Buffered values can still be received.
func (c Channel) Close(ctx context.Context) error {
	answer, release := api.Closer(c.API).Close(ctx, nil)
	defer release()
	_, err := answer.Struct()
	return err
}
