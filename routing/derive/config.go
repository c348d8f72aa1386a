package derive

import (
	"fmt"
	"slices"
	"strings"
)

// Config is the part of rtmgr's configuration file that determines routes. The zero value has no components or platform
// routes, and uses the well-known message type numbers.
type Config struct {
	MessageTypes []MessageType   `codec:"m,omitempty"`
	Components   []Component     `codec:"c,omitempty"`
	Routes       []PlatformRoute `codec:"r,omitempty"`
}

// MessageType assigns a number to a message name, overriding any well-known number. If a name appears twice, the later
// one wins.
type MessageType struct {
	Name   string `codec:"n"`
	Number int32  `codec:"t"`
}

// Component is a platform application such as SUBMAN, E2MAN or A1MEDIATOR. If a name appears twice, the later one wins.
type Component struct {
	Name string `codec:"n" json:"name"`
	FQDN string `codec:"h" json:"fqdn"` // host name or IP address
	Port uint16 `codec:"p" json:"port"` // RMR data port
}

// Endpoint returns the host:port at which the component receives messages.
func (c Component) Endpoint() string { return Endpoint(c.FQDN, c.Port) }

// PlatformRoute is a fixed route.
type PlatformRoute struct {
	Message  string `codec:"m"`           // name of the message
	Sender   string `codec:"s,omitempty"` // name of a component; empty for all senders
	SubID    int32  `codec:"i"`           // -1 for any
	Endpoint string `codec:"e,omitempty"` // name of a component, unless ByMEID
	ByMEID   bool   `codec:"x,omitempty"` // send to the owner of the message's MEID
}

// Empty reports whether the configuration has no content.
func (c Config) Empty() bool { return len(c.MessageTypes)+len(c.Components)+len(c.Routes) == 0 }

// Check returns an error if a component or message type has no name, or a component has an invalid endpoint. Routes
// that use unknown names are not an error; they are omitted and listed by [Facts.Omitted].
func (c Config) Check() error {
	for _, m := range c.MessageTypes {
		if m.Name == "" {
			return fmt.Errorf("message type %d has no name", m.Number)
		}
	}
	for _, p := range c.Components {
		if p.Name == "" {
			return fmt.Errorf("component %s has no name", p.Endpoint())
		}
		if err := checkProgram(p.Endpoint()); err != nil {
			return fmt.Errorf("component %s: %w", p.Name, err)
		}
	}
	return nil
}

// own returns a canonical deep copy of c, with message types and components sorted by name and deduplicated. Routes
// keep their order.
func (c Config) own() Config {
	return Config{
		MessageTypes: lastOf(c.MessageTypes, func(m MessageType) string { return m.Name }),
		Components:   lastOf(c.Components, func(p Component) string { return p.Name }),
		Routes:       clone(c.Routes),
	}
}

// number returns the number of a message.
func (c Config) number(message string) (int32, bool) {
	if i, ok := find(c.MessageTypes, message, func(m MessageType) string { return m.Name }); ok {
		return c.MessageTypes[i].Number, true
	}
	n, ok := wellKnown[message]
	return n, ok
}

// component returns the endpoint of a component.
func (c Config) component(name string) (string, bool) {
	i, ok := find(c.Components, name, func(p Component) string { return p.Name })
	if !ok {
		return "", false
	}
	return c.Components[i].Endpoint(), true
}

// Same reports whether two configurations have the same effect.
func (c Config) Same(o Config) bool { return c.own().equal(o.own()) }

func (c Config) equal(o Config) bool {
	return slices.Equal(c.MessageTypes, o.MessageTypes) && slices.Equal(c.Components, o.Components) &&
		slices.Equal(c.Routes, o.Routes)
}

// find searches for name in a list that is sorted by name.
func find[T any](list []T, name string, of func(T) string) (int, bool) {
	return slices.BinarySearchFunc(list, name, func(t T, n string) int { return strings.Compare(of(t), n) })
}

// lastOf returns the last element of each name, sorted by name.
func lastOf[T any](list []T, of func(T) string) []T {
	list = clone(list)
	slices.Reverse(list)
	slices.SortStableFunc(list, func(a, b T) int { return strings.Compare(of(a), of(b)) })
	return slices.CompactFunc(list, func(a, b T) bool { return of(a) == of(b) })
}

// clone returns a copy of a list, nil for an empty one.
func clone[T any](list []T) []T {
	if len(list) == 0 {
		return nil
	}
	return append(make([]T, 0, len(list)), list...)
}
