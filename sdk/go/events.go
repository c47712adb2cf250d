package ww

import (
	"context"

	"ww/api"
)

// Events delivers pause and resume requests. Receive from both channels in the program's main loop:
//
//	select {
//	case <-events.OnPause():
//		<-events.OnResume()
//	case work := <-queue:
//		…
//	}
//
// The host's call returns once the program has received the event. A program without Events is suspended by
// the scheduler instead.
type Events struct {
	session *Session
	pause   chan struct{}
	resume  chan struct{}
}

// Events registers the program's own handler for pause and resume requests.
func (s *Session) Events(ctx context.Context) (*Events, error) {
	events := &Events{session: s, pause: make(chan struct{}), resume: make(chan struct{})}
	if err := s.handle(ctx, api.Events_ServerToClient(events)); err != nil {
		return nil, err
	}
	return events, nil
}

func (s *Session) handle(ctx context.Context, handler api.Events) error {
	answer, release := s.init.Events(ctx, func(p api.ProcessInit_events_Params) error {
		return p.SetHandler(handler)
	})
	defer release()
	_, err := answer.Struct()
	return err
}

// OnPause returns the channel of pause requests.
func (e *Events) OnPause() <-chan struct{} { return e.pause }

// OnResume returns the channel of resume requests.
func (e *Events) OnResume() <-chan struct{} { return e.resume }

// Close unregisters the handler. If a pause request is pending, the host suspends the program.
func (e *Events) Close(ctx context.Context) error { return e.session.handle(ctx, api.Events{}) }

// Pause is called by the host.
func (e *Events) Pause(ctx context.Context, call api.Events_pause) error {
	call.Go() // a resume must not wait behind a pause that has not been received
	return tell(ctx, e.pause)
}

// Resume is called by the host.
func (e *Events) Resume(ctx context.Context, call api.Events_resume) error {
	call.Go()
	return tell(ctx, e.resume)
}

func tell(ctx context.Context, event chan<- struct{}) error {
	select {
	case event <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
