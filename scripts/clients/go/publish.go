package muster

import (
	"context"
	"errors"
)

const publishService = "muster.publish"

// Publish publishes an event from a handler. See Client.Publish.
func Publish(ctx context.Context, topic string, body any) error {
	return publishFrom(ctx, publication(topic, body, false))
}

// PublishAndWait publishes an event from a handler. See Client.PublishAndWait.
func PublishAndWait(ctx context.Context, topic string, body any) error {
	return publishFrom(ctx, publication(topic, body, true))
}

// CallerTopic returns the private topic of a handler's caller, or "" if that has not asked for
// notifications.
func CallerTopic(ctx context.Context) string {
	call, _ := ctx.Value(callKey{}).(servedCall)
	return call.inbox
}

func publishFrom(ctx context.Context, request Fields) error {
	call, ok := ctx.Value(callKey{}).(servedCall)
	if !ok {
		return errors.New("muster: Publish needs the context of a handler")
	}
	_, err := call.peer.ask(ctx, call.nested(publishService, request).with(Fields{"tx": nil}))
	return err
}

func publication(topic string, body any, wait bool) Fields {
	return Fields{"events": []any{Fields{"topic": topic, "body": body}}, "wait": wait}
}
