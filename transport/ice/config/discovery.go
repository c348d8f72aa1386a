package config

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"floe/transport/ice/discovery"
	"floe/transport/ice/proto"
)

const pluginPrefix = "Ice.Plugin."

// discoveryPlugin returns the entry that loads a discovery plug-in, or nil, and the prefix of its properties. Each
// plug-in replaces the default locator, so the one that is loaded last wins.
func (s *scope) discoveryPlugin() (from *Entry, prefix string) {
	entries, order := s.under(pluginPrefix), s.list("Ice.PluginLoadOrder")
	nameOf := func(e *Entry) string { return strings.TrimSuffix(e.Name[len(pluginPrefix):], ".cpp") }
	slices.SortStableFunc(entries, func(a, b *Entry) int { // plug-ins that are not listed come last
		return cmp.Compare(uint(slices.Index(order, nameOf(a))), uint(slices.Index(order, nameOf(b))))
	})
	for _, e := range entries {
		switch name := nameOf(e); {
		case name == "IceDiscovery" || strings.Contains(e.Value, ":createIceDiscovery"):
			prefix = "IceDiscovery."
		case name == "IceLocatorDiscovery" || strings.Contains(e.Value, ":createIceLocatorDiscovery"):
			prefix = name + "."
		default:
			continue
		}
		if e.Verdict == Unsupported { // Ice 3.7 allows any name, which the table cannot know
			e.Verdict, e.Reason, e.Warn = Honoured, discoveryReason, false
		}
		from.Caution(Irrelevant, "%s replaces this plug-in's locator", e.Name)
		from = e
	}
	return from, prefix
}

const discoveryReason = "discovery by multicast is built in, and replaces Ice.Default.Locator"

// defaultLocator returns the communicator's locator, or the null proxy, and the entry that sets it.
func (s *scope) defaultLocator() (proto.Proxy, *Entry) {
	const name = "Ice.Default.Locator"
	if from, _ := s.discoveryPlugin(); from != nil {
		s.properties[name].Caution(Irrelevant, "as in Ice, %s replaces it", from.Name)
		return proto.NewProxy(discovery.Locator), from
	}
	return s.proxy(name), s.properties[name]
}

// discoveryConfig returns the settings of the discovery plug-in, or nil if there is none.
func (s *scope) discoveryConfig() *discovery.Config {
	from, prefix := s.discoveryPlugin()
	if from == nil {
		return nil
	}
	number := func(name string, fallback, least, most int) int {
		n := s.number(prefix+name, fallback)
		if n < least || n > most {
			s.properties[prefix+name].Mark(Refused, "expected a number from %d to %d", least, most)
		}
		return n
	}
	group := proto.Endpoint{Type: proto.EndpointUDP, Host: "239.255.0.1",
		Port: int32(number("Port", 4061, 1, math.MaxUint16)), Interface: s.text(prefix + "Interface")}
	if e := s.properties[prefix+"Address"]; e != nil {
		group.Host = s.numericHost(e.Value, e)
	} else if s.ipVersion() == 6 || s.number("Ice.PreferIPv6Address", 0) > 0 {
		group.Host = "ff15::1"
	}
	var reply proto.Endpoint
	if _, err := netip.ParseAddr(group.Interface); err == nil {
		reply.Host = group.Interface
	}
	c := &discovery.Config{
		FindsLocator: prefix != "IceDiscovery.", Scope: s.text(prefix + "InstanceName"),
		Lookup: s.udpEndpoints(prefix+"Lookup", group), Reply: s.udpEndpoints(prefix+"Reply.Endpoints", reply)[0],
		Published: append(s.endpoints(prefix+"Reply.PublishedEndpoints"),
			proto.Endpoint{Host: s.text(prefix + "Reply.PublishedHost")})[0],
		Timeout: time.Duration(number("Timeout", 300, 1, math.MaxInt32)) * time.Millisecond,
		Retries: number("RetryCount", 3, 0, math.MaxInt32), LatencyMultiplier: number("LatencyMultiplier", 1, 1, math.MaxInt16),
	}
	if !c.FindsLocator {
		c.Scope, c.Multicast = s.text(prefix+"DomainId"), s.udpEndpoints(prefix+"Multicast.Endpoints", group)
	}
	for i := range c.Lookup {
		c.Lookup[i].Host = cmp.Or(c.Lookup[i].Host, "127.0.0.1") // as in any proxy
	}
	if err := c.Check(); err != nil {
		cmp.Or(s.properties[prefix+"Interface"], from).Mark(Refused, "%v", err)
	}
	return c
}

// udpEndpoints reads a property that lists udp endpoints, and resolves their hosts. It returns at least the fallback.
func (s *scope) udpEndpoints(name string, fallback proto.Endpoint) []proto.Endpoint {
	list := s.endpoints(name)
	if len(list) == 0 {
		return []proto.Endpoint{fallback}
	}
	for i, e := range list {
		if e.Type != proto.EndpointUDP {
			s.properties[name].Mark(Refused, "discovery needs udp endpoints")
		}
		list[i].Host = s.numericHost(e.Host, s.properties[name])
	}
	return list
}

func (s *scope) numericHost(host string, from *Entry) string {
	ip, _, err := s.resolve(host)
	if err != nil {
		from.Mark(Refused, "%v", err)
	}
	if ip.IsValid() {
		return ip.String()
	}
	return host
}
