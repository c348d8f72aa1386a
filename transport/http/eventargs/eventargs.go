// Package eventargs converts between the data of the API's events and their values, which are JSON in "args" or text in
// "call". It writes the events of a stream in any of the three forms.
package eventargs

import (
	"errors"
	"fmt"
	"time"

	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/latest"
	"floe/transport/native"
	"floe/transport/typed"
)

// Encapsulation returns the parameters of an event as an Ice subscriber receives them.
func Encapsulation(ev *api.Received) []byte {
	if ev.Encapsulation {
		return ev.Data
	}
	return native.Payload(ev.Data)
}

// LineOfValue returns the line with which a stream carries a latest value.
func LineOfValue(topic string, v latest.Value) api.Event {
	return api.Event{Received: new(FromNative(native.ReceivedValue(topic, v), time.Now().UTC()))}
}

// FromNative converts an event that a node writes at the given time. The result shares its bytes and its context.
func FromNative(r *native.Received, at time.Time) api.Received {
	return api.Received{Topic: r.Topic, Operation: r.Operation, Cost: r.Cost, Context: r.Context, Data: r.Data,
		Encapsulation: r.Encapsulation, Subject: r.Subject, Mode: &r.Mode, RawContext: r.RawContext, Time: at}
}

func subjectOf(topic, onSubject string) []byte {
	if onSubject != "" {
		return []byte(onSubject)
	}
	return subject.Append(nil, topic)
}

// Encode replaces an event's args by its data and its mode. limit bounds the data, in bytes. The error is an *api.Error.
func Encode(c *typed.Converter, ev *api.Publish, limit int) error {
	session := c.Session()
	data, mode, err := session.AppendEncapsulation(nil, subjectOf(ev.Topic, ev.Subject), []byte(ev.Operation), ev.Args, limit)
	switch {
	case errors.Is(err, typed.ErrNoOperation):
		return &api.Error{Kind: api.BadRequest, Message: `"args" needs "operation"`}
	case errors.Is(err, typed.ErrTooLarge):
		return refusal(api.TooLarge, ev, err)
	case err != nil:
		return refusal(api.BadRequest, ev, err)
	}

	ev.Data, ev.Encapsulation, ev.Mode, ev.Args = data, true, &mode, nil
	return nil
}

func refusal(kind api.Kind, ev *api.Publish, cause error) error {
	return &api.Error{Kind: kind, Message: fmt.Sprintf("cannot encode the args of %.100q: %v", ev.Operation, cause)}
}
