// Package icelink converts between the stored proxy of a link to another Ice server and its address, which is the value
// of floe link --at.
//
// An address is a proxy string without the identity: "tcp -h host -p 10000", "@ adapter", or either of them after proxy
// options, as in "-s:ssl -h host -p 10001". The address of a well-known object has only options.
package icelink

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"floe/topics"
	"floe/transport/ice/proto"
)

// maxAddress is the length in bytes of the longest address.
const maxAddress = 16 << 10

// standIn takes the place of the identity while an address is parsed or formatted as a proxy.
const standIn = "topic"

// Is reports whether a link's target, which is nil for a local topic, is a topic of another Ice server.
func Is(r *topics.Remote) bool { return r != nil && r.Cluster == "" && r.Messages == nil }

// Identity returns the identity of a topic of the server with that instance name.
func Identity(instance, topic string) topics.Identity {
	return topics.Identity{Name: "topic." + topic, Category: instance}
}

// Target returns the link target with an identity at an address.
func Target(id topics.Identity, address string) (*topics.Remote, error) {
	p, err := parse(address)
	if err != nil {
		return nil, fmt.Errorf("%.100q is not an address such as 'tcp -h HOST -p 10000' or '@ADAPTER': %.200w", address, err)
	}
	p.Identity = proto.Identity(id)
	target := &topics.Remote{Identity: id, Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)}
	if !parsesAgain(Address(target)) {
		return nil, fmt.Errorf("the address %.100q has a name that an export could not express", address)
	}
	return target, nil
}

// parsesAgain reports whether a formatted address is valid and keeps its meaning. Ice does not quote every host name.
func parsesAgain(address string) bool {
	p, err := parse(address)
	return err == nil && format(p) == address
}

var quoted = regexp.MustCompile(`"(\\.|[^"\\])*"`)

func parse(address string) (proto.Proxy, error) {
	address = strings.TrimSpace(address)
	switch {
	case address == "":
		return proto.Proxy{}, errors.New("it is empty")
	case len(address) > maxAddress:
		return proto.Proxy{}, fmt.Errorf("it has more than %d bytes", maxAddress)
	case !utf8.ValidString(address), strings.ContainsFunc(address, func(r rune) bool { return !unicode.IsPrint(r) }):
		return proto.Proxy{}, errors.New("it has an unprintable character")
	case address[0] != '-' && address[0] != '@':
		address = ":" + address
	}
	p, err := proto.ParseProxy(standIn + " " + address)
	if err != nil {
		return p, errors.Unwrap(err) // the wrapper quotes standIn
	}
	if len(p.Endpoints) == 0 {
		return p, nil
	}
	if strings.Count(quoted.ReplaceAllString(address, ""), ":") > len(p.Endpoints) { // ParseProxy has skipped one
		return p, errors.New("it has a part that is no endpoint")
	}
	if !slices.ContainsFunc(p.Endpoints, func(e proto.Endpoint) bool { return e.Type != proto.EndpointUDP && e.Port != 0 }) {
		return p, errors.New("it has no tcp, ssl, ws or wss endpoint with a port")
	}
	return p, nil
}

// Proxy returns the proxy of a target. It is the null proxy for a target of another kind.
func Proxy(r *topics.Remote) proto.Proxy {
	if !Is(r) {
		return proto.Proxy{}
	}
	d := proto.NewDecoder(r.Proxy, proto.Encoding11)
	return d.Proxy()
}

// Address returns the address of a target, without the default proxy options. It is "" for a target of another kind.
func Address(r *topics.Remote) string { return format(Proxy(r)) }

func format(p proto.Proxy) string {
	if p.IsNull() {
		return ""
	}
	p.Identity = proto.Identity{Name: standIn}
	text := p.String()
	p.Endpoints = nil
	p.AdapterID = ""
	options := p.String()
	location := strings.TrimPrefix(text, options)
	options = strings.TrimPrefix(options, standIn)
	options = strings.TrimPrefix(options, " -t")
	options = strings.TrimSuffix(options, " -e 1.1")
	return cmp.Or(strings.TrimLeft(options+location, " :"), "-t")
}

// Template returns an address with the placeholders HOST and PORT. It is encrypted if the target is, and uses WebSocket
// if all of the target's endpoints do.
func Template(r *topics.Remote) string {
	p := Proxy(r)
	protocol := "tcp"
	switch {
	case hasOnly(p, proto.EndpointWSS):
		protocol = "wss"
	case p.Secure, hasOnly(p, proto.EndpointSSL, proto.EndpointWSS):
		protocol = "ssl"
	case hasOnly(p, proto.EndpointWS, proto.EndpointWSS):
		protocol = "ws"
	}
	if p.Secure {
		protocol = "-s:" + protocol
	}
	return protocol + " -h HOST -p PORT"
}

// hasOnly reports whether p has endpoints, and each is of one of the types.
func hasOnly(p proto.Proxy, types ...proto.EndpointType) bool {
	isOther := func(e proto.Endpoint) bool { return !slices.Contains(types, e.Type) }
	return len(p.Endpoints) > 0 && !slices.ContainsFunc(p.Endpoints, isOther)
}
