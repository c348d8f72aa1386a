package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"floe/transport/ice"
	"floe/transport/ice/proto"
	"floe/transport/internal/websocket"
)

func (s *scope) adapter(name string) Adapter {
	a := Adapter{
		Name: name, From: s.properties[name+".Endpoints"],
		Published: s.endpoints(name + ".PublishedEndpoints"), PublishedHost: s.text(name + ".PublishedHost"),
	}
	for _, e := range s.endpoints(name + ".Endpoints") {
		ip, others, err := s.resolve(e.Host)
		if err != nil {
			a.From.Mark(Refused, "%v", err)
		} else if ip.IsMulticast() {
			a.From.Mark(Refused, "floe cannot listen on the multicast address %s", ip)
		}
		a.Endpoints = append(a.Endpoints, Endpoint{e, ip, others, s.ipVersion()})
	}
	a.Registration = ice.Adapter{ID: s.text(name + ".AdapterId"), ReplicaGroup: s.text(name + ".ReplicaGroupId"),
		Locator: s.proxy(name + ".Locator")}
	a.IDFrom = s.properties[name+".AdapterId"]
	a.MessageSizeMax, a.Connections = s.messageSize(name+".MessageSizeMax"), max(0, s.number(name+".MaxConnections", 0))
	a.Template = s.template(name + ".ProxyOptions")
	a.Origins, a.OriginsFrom = s.origins(name+".AllowedOrigins"), s.properties[name+".AllowedOrigins"]
	return a
}

// origins reads a list of web origins. It returns none if any is allowed.
func (s *scope) origins(name string) (all []string) {
	for _, word := range s.list(name) {
		if word == "*" {
			return nil
		}
		origin := websocket.CanonicalOrigin(word)
		if origin == "" {
			s.properties[name].Mark(Refused, "%q is not an origin, such as https://app.example", word)
		}
		all = append(all, origin)
	}
	return all
}

func (s *scope) ipVersion() int {
	switch {
	case s.number("Ice.IPv6", 1) <= 0:
		return 4
	case s.number("Ice.IPv4", 1) <= 0:
		return 6
	}
	return 0
}

// template returns a proxy with the default encoding and an adapter's options.
func (s *scope) template(options string) proto.Proxy {
	encoding := cmp.Or(s.text("Ice.Default.EncodingVersion"), "1.1")
	if encoding != "1.0" && encoding != "1.1" {
		s.properties["Ice.Default.EncodingVersion"].Mark(Refused, "expected 1.0 or 1.1")
		return proto.Proxy{}
	}
	p, err := proto.ParseProxy("dummy -e " + encoding + " " + s.text(options))
	if err != nil {
		s.properties[options].Mark(Refused, "%v", err)
	}
	return p
}

var (
	oneEndpoint  = regexp.MustCompile(`(?:"[^"]*"|[^:])+`)
	wildcardHost = regexp.MustCompile(`\s-h\s+["']?\*["']?`)
)

// endpoints reads a property that lists endpoints.
func (s *scope) endpoints(name string) []proto.Endpoint {
	list, err := s.parseEndpoints(s.text(name))
	if err != nil {
		s.properties[name].Mark(Refused, "%v", err)
	} else if len(list) == 0 {
		s.properties[name].Mark(Refused, "no endpoint in the value")
	}
	return list
}

// parseEndpoints parses endpoints and applies the default protocol, host and timeout. The host * becomes empty.
func (s *scope) parseEndpoints(text string) ([]proto.Endpoint, error) {
	var list []proto.Endpoint
	for _, one := range oneEndpoint.FindAllString(text, -1) {
		words := strings.Fields(one)
		if len(words) == 0 {
			continue
		}
		if words[0] == "default" {
			one = strings.Replace(one, "default", cmp.Or(s.text("Ice.Default.Protocol"), "tcp"), 1)
		}
		parsed, err := proto.ParseEndpoints(wildcardHost.ReplaceAllString(one, ""))
		if err != nil {
			return nil, err
		}
		e := parsed[0]
		if e.Opaque() {
			return nil, fmt.Errorf("endpoint %q: unknown protocol", one)
		}
		if !slices.Contains(words, "-h") && s.text("Ice.Default.Host") != "*" {
			e.Host = cmp.Or(e.Host, s.text("Ice.Default.Host"))
		}
		t := s.number("Ice.Default.Timeout", 0)
		if (t > 0 || t == -1) && e.Type != proto.EndpointUDP && !slices.Contains(words, "-t") {
			e.Timeout = int32(t)
		}
		list = append(list, e)
	}
	return list, nil
}

// proxy parses a property that holds a proxy. It returns the null proxy if the property is not set.
func (s *scope) proxy(name string) proto.Proxy {
	text := s.text(name)
	if text == "" {
		return proto.Proxy{}
	}
	p, err := proto.ParseProxy(text)
	if err == nil && len(p.Endpoints) > 0 {
		p.Endpoints, err = s.parseEndpoints(text[len(oneEndpoint.FindString(text)):])
	}
	if err != nil {
		s.properties[name].Mark(Refused, "%v", err)
		return proto.Proxy{}
	}
	return p
}

// resolve returns the preferred address of a host, and its other addresses.
func (s *scope) resolve(host string) (preferred netip.Addr, others []netip.Addr, err error) {
	ip, err := netip.ParseAddr(host)
	if host == "" || err != nil && s.lookUp == nil {
		return netip.Addr{}, nil, nil
	}
	candidates := []netip.Addr{ip}
	if err != nil {
		if candidates, err = s.lookUp(host); err != nil {
			return netip.Addr{}, nil, err
		}
	}
	enabled := map[bool]bool{false: s.number("Ice.IPv4", 1) > 0, true: s.number("Ice.IPv6", 1) > 0}
	prefer6 := s.number("Ice.PreferIPv6Address", 0) > 0
	var all []netip.Addr
	for _, want6 := range []bool{prefer6, !prefer6} {
		for _, ip := range candidates {
			if ip = ip.Unmap(); ip.Is6() == want6 && enabled[want6] && !slices.Contains(all, ip) {
				all = append(all, ip)
			}
		}
	}
	if len(all) == 0 {
		return netip.Addr{}, nil, fmt.Errorf("%s has no address that Ice.IPv4 and Ice.IPv6 allow", host)
	}
	return all[0], all[1:], nil
}
