package icelink

import (
	"strings"

	"floe/topics"
	"floe/transport/ice/proto"
)

// Addresses formats each server's address once, however many links lead there. The zero value is ready for use.
type Addresses struct {
	known map[string]formatted // by the encoded proxy without its identity
}

type formatted struct {
	address     string
	parsesAgain bool
}

// Of is like [Address].
func (a *Addresses) Of(r *topics.Remote) string { return a.lookUp(r).address }

// Expressible reports whether a target's instance name, topic name and address recreate it. Topic::link also accepts
// objects that are not named like a topic.
func (a *Addresses) Expressible(r *topics.Remote) bool {
	name, isTopic := strings.CutPrefix(r.Identity.Name, "topic.")
	return isTopic && name != "" && r.Identity.Category != "" && a.lookUp(r).parsesAgain
}

func (a *Addresses) lookUp(r *topics.Remote) formatted {
	if !Is(r) {
		return formatted{}
	}
	d := proto.NewDecoder(r.Proxy, proto.Encoding11)
	d.Identity()
	server := r.Proxy[d.Offset():]
	if f, found := a.known[string(server)]; found {
		return f
	}

	address := Address(r)
	f := formatted{address, parsesAgain(address)}
	if a.known == nil {
		a.known = map[string]formatted{}
	}
	a.known[string(server)] = f
	return f
}
