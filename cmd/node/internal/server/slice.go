package server

import (
	"errors"
	"fmt"

	"floe/transport/http/api"
	"floe/transport/native"
	"floe/transport/slice"
)

// describer is the type of http.Config.Describe.
type describer = func(*api.Received) (string, error)

// loadSlice reads the Slice files, with which the web UI shows the values of events.
func (n *Node) loadSlice() error {
	if len(n.options.Slice) == 0 {
		if len(n.options.SliceInterfaces) > 0 {
			return errors.New("--slice-interface needs --slice")
		}
		return nil
	}
	definitions, err := slice.Load(n.options.Slice)
	if err != nil {
		return fmt.Errorf("--slice: %w", err)
	}
	selection, err := definitions.Select(n.options.SliceInterfaces)
	if err != nil {
		return fmt.Errorf("--slice-interface: %w", err)
	}
	n.describe = func(ev *api.Received) (string, error) {
		return selection.For(ev.Topic, ev.Subject).Text(ev.Operation, Encapsulation(ev))
	}
	return nil
}

// Encapsulation returns the parameters of an event as an Ice subscriber receives them.
func Encapsulation(ev *api.Received) []byte {
	if ev.Encapsulation {
		return ev.Data
	}
	return native.Payload(ev.Data)
}
