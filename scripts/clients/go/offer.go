package muster

import (
	"context"
	"time"
)

// reofferPause separates attempts to offer services while no member answers.
const reofferPause = time.Second

// Serve offers services from this process, through another member if the first is lost. When ctx
// ends it withdraws them, finishes the calls in flight and returns nil.
func (c *Client) Serve(
	ctx context.Context, handlers map[string]Handler, concurrency int, options ...ServeOption,
) error {
	for hasOffered := false; ctx.Err() == nil; {
		member, err := c.offer(ctx, handlers, concurrency, options)
		if err != nil {
			isFinal := !hasOffered || isFinalRefusal(err)
			if isFinal && ctx.Err() == nil {
				return err
			}
			sleep(ctx, reofferPause)
			continue
		}
		hasOffered = true
		select {
		case <-member.retired:
		case <-ctx.Done():
			_, _ = member.ask(context.Background(), Fields{"type": "withdraw"})
			member.close()
		}
	}
	return nil
}

func (c *Client) offer(
	ctx context.Context, handlers map[string]Handler, concurrency int, options []ServeOption,
) (*connection, error) {
	s := c.session()
	member, err := s.dial(ctx, handlers, options...)
	if err != nil {
		return nil, err
	}
	recovered, err := member.configure(options)
	if err != nil {
		member.close()
		return nil, err
	}
	member.start(s.book.discover)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	offer := Fields{"type": "offer", "services": serviceNames(handlers), "concurrency": concurrency}
	if member.participant != nil {
		offer = offer.with(recovered, Fields{"transactional": true})
	}
	if _, err := member.ask(ctx, offer); err != nil {
		member.close()
		return nil, err
	}
	return member, nil
}
