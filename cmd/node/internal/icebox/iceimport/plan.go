package iceimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/http/api"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
	"floe/transport/resolve"
)

// Import is a request together with what the operator should know about it.
type Import struct {
	Request api.ImportIceStorm
	// Left describes each item that cannot be imported, and Notes how links were understood.
	Left, Notes []string
}

// Log logs what is left out, and the notes.
func (i *Import) Log(log hclog.Logger) {
	for _, what := range i.Left {
		log.Warn("not imported from IceStorm's database", "what", what)
	}
	for _, note := range i.Notes {
		log.Warn("importing IceStorm's database", "note", note)
	}
}

// AmbiguousError reports links that may or may not lead to the imported service itself.
type AmbiguousError struct {
	// Link describes the first such link and Reason why it is ambiguous. Count is the number of such links.
	Link, Reason string
	Count        int
	// Targets lists the addresses of their targets, in the syntax of [ParseLocation].
	Targets []string
}

// PropertyRemedy says how to resolve an AmbiguousError in place of icebox.
const PropertyRemedy = "set Floe.ServiceAt to those that were this service's, or to none"

// Error does not include a remedy, which depends on the caller.
func (e *AmbiguousError) Error() string {
	text := fmt.Sprintf("cannot tell whether %s leads to the same IceStorm or to another with its instance name: %s",
		e.Link, e.Reason)
	if e.Count > 1 {
		text += fmt.Sprintf(" (%d links are like this)", e.Count)
	}
	return text + "; the addresses in question are " + strings.Join(e.Targets[:min(len(e.Targets), 10)], ",")
}

// Plan returns the import of a service at the location own. cluster lists the addresses of the floe cluster, if that
// runs beside the service. It returns an *AmbiguousError if it cannot tell where a link leads.
func Plan(ctx context.Context, c *icestorm.Contents, own Location, cluster Adapter) (*Import, error) {
	return plan(c, own, cluster, func(host string) []netip.Addr {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		ips, _ := resolve.IP(ctx, host) // the caller handles a host without addresses
		return ips
	})
}

func plan(c *icestorm.Contents, own Location, cluster Adapter, lookUp func(string) []netip.Addr) (*Import, error) {
	out := &Import{Request: api.ImportIceStorm{Instance: c.Instance, Topics: c.Topics}, Left: slices.Clone(c.Left)}
	m := matcher{lookUp: lookUp, known: map[string][]netip.Addr{}}
	exists := map[string]bool{}
	for _, name := range c.Topics {
		exists[name] = true
	}
	var ambiguous *AmbiguousError
	remote, bridges := map[string]int{}, 0
	for i := range c.Receivers {
		r := &c.Receivers[i]
		receiver := api.ImportReceiver{Topic: r.Topic, Link: r.Link, Cost: r.Cost, QoS: r.QoS,
			Proxy: proto.AppendProxy(nil, &r.Proxy, proto.Encoding11)}
		if to, isTopic := strings.CutPrefix(r.Proxy.Identity.Name, "topic."); r.Link && isTopic &&
			r.Proxy.Identity.Category == c.Instance {
			link := fmt.Sprintf("the link from %q to %q at %s", r.Topic, to, strings.Join(targetsOf(&r.Proxy), ","))
			isOwn, err := m.leadsTo(&own, r)
			toCluster, _ := m.owns(&cluster, &r.Proxy, true)
			switch {
			case isOwn && !exists[to]:
				out.Left = append(out.Left, link+": there is no such topic; IceStorm keeps links to destroyed topics")
				continue
			case isOwn, toCluster && !r.ToItself(): // the target is in the cluster, whichever server was meant
			case err != nil:
				ambiguous = cmp.Or(ambiguous, &AmbiguousError{Link: link, Reason: err.Error()})
				ambiguous.Count++
				ambiguous.Targets = append(ambiguous.Targets, targetsOf(&r.Proxy)...)
			case toCluster:
				bridges++
				continue
			default:
				receiver.Remote = true
				remote[strings.Join(targetsOf(&r.Proxy), ",")]++
			}
		}
		out.Request.Receivers = append(out.Request.Receivers, receiver)
	}
	if ambiguous != nil {
		ambiguous.Targets = slices.Compact(slices.Sorted(slices.Values(ambiguous.Targets)))
		return nil, ambiguous
	}
	for _, at := range slices.Sorted(maps.Keys(remote)) {
		out.Notes = append(out.Notes, fmt.Sprintf("%s to another server with the instance name %q, at %s",
			api.Plural(remote[at], "link"), c.Instance, at))
	}
	if bridges > 0 {
		out.Notes = append(out.Notes, "skipped "+api.Plural(bridges, "link")+" of floe import bridge")
	}
	return out, nil
}

// targetsOf returns the addresses in p, in the syntax of ParseLocation.
func targetsOf(p *proto.Proxy) (all []string) {
	for _, e := range p.Endpoints {
		if at := net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))); !e.Opaque() && !slices.Contains(all, at) {
			all = append(all, at)
		}
	}
	if p.AdapterID != "" {
		return []string{"@" + p.AdapterID}
	} else if len(all) == 0 {
		return []string{"no address"}
	}
	return all
}

// matcher compares proxies with locations.
type matcher struct {
	lookUp func(host string) []netip.Addr
	known  map[string][]netip.Addr // caches lookUp
}

// leadsTo reports whether a link leads to the service at l, or returns the reason why that is uncertain. There are two
// clues: the proxy that the link was made with, and the link object that its server returned.
func (m *matcher) leadsTo(l *Location, r *icestorm.Receiver) (bool, error) {
	byTarget, targetErr := m.owns(&l.Manager, &r.Proxy, l.Stated)
	byObject, objectErr := m.owns(&l.Publish, &r.LinkObject, l.Stated)
	switch {
	case byTarget || byObject:
		return true, nil
	case targetErr == nil || objectErr == nil || l.Stated:
		return false, nil
	}
	return false, targetErr
}

// owns reports whether p leads to a, or returns the reason why that is uncertain. If lenient is false, every endpoint
// must be a's: servers that publish all their interfaces often have a private address in common.
func (m *matcher) owns(a *Adapter, p *proto.Proxy, lenient bool) (bool, error) {
	switch {
	case a.isEmpty():
		return false, errors.New("the service's own addresses are not known")
	case p.AdapterID != "":
		return slices.Contains(a.IDs, p.AdapterID), nil
	case len(p.Endpoints) == 0:
		return false, errors.New("its proxy has no address")
	}
	matches := 0
	var doubt error
	for i := range p.Endpoints {
		is, err := m.listensAt(a, &p.Endpoints[i])
		if doubt = cmp.Or(doubt, err); is {
			matches++
		}
	}
	switch {
	case matches == len(p.Endpoints), matches > 0 && lenient:
		return true, nil
	case matches > 0:
		return false, errors.New("only some of its addresses are the service's")
	}
	return false, doubt
}

func (m *matcher) listensAt(a *Adapter, e *proto.Endpoint) (is bool, doubt error) {
	if e.Opaque() {
		return false, errors.New("floe does not know its transport")
	}
	for _, at := range a.Addresses {
		if at.Port != e.Port && at.Port != 0 {
			continue
		}
		if at.Published && !strings.EqualFold(at.Host, e.Host) {
			continue
		}
		switch same, err := m.sameHost(at.Host, e.Host); {
		case same && at.Port != 0:
			return true, nil
		case same:
			doubt = fmt.Errorf("the service's port on %s is not known", e.Host)
		default:
			doubt = cmp.Or(doubt, err)
		}
	}
	return false, doubt
}

func (m *matcher) sameHost(own, host string) (bool, error) {
	if strings.EqualFold(own, host) {
		return true, nil
	}
	ips, err := m.resolve(host)
	if own == anyLoopback {
		return slices.ContainsFunc(ips, netip.Addr.IsLoopback), err
	}
	ownIPs, ownErr := m.resolve(own)
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return slices.Contains(ownIPs, ip) }), cmp.Or(err, ownErr)
}

func (m *matcher) resolve(host string) ([]netip.Addr, error) {
	host = cmp.Or(host, "127.0.0.1") // as in an Ice proxy
	ips, cached := m.known[host]
	if !cached {
		if ip, err := netip.ParseAddr(host); err == nil {
			ips = []netip.Addr{ip}
		} else {
			ips = m.lookUp(host)
		}
		for i := range ips {
			ips[i] = ips[i].Unmap().WithZone("")
		}
		m.known[host] = ips
	}
	if len(ips) == 0 {
		return nil, fmt.Errorf("the name %s does not resolve", host)
	}
	return ips, nil
}
