// Package iceexport turns a cluster's state into a file for IceStorm's "icestormdb --import".
package iceexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"floe/fsm"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

// Target describes the IceStorm that will serve the export.
type Target struct {
	// Manager and Publish are proxies of any object of its two adapters. IceStorm sends events to its own topics through
	// the network, so a link needs both addresses.
	Manager, Publish proto.Proxy
	// LinkObject asks a topic of another server for its link object, which IceStorm stores and floe does not.
	LinkObject func(ctx context.Context, topic *proto.Proxy) (proto.Proxy, error)
}

// SetAddresses replaces the addresses of the adapters by those that are not empty; see [ParseAddress].
func (to *Target) SetAddresses(manager, publish string) error {
	for p, text := range map[*proto.Proxy]string{&to.Manager: manager, &to.Publish: publish} {
		if text == "" {
			continue
		}
		parsed, err := ParseAddress(text)
		if err != nil {
			return fmt.Errorf("%q is neither a list of endpoints nor @ADAPTER: %w", text, err)
		}
		*p = parsed
	}
	return nil
}

// LacksAddress reports whether v has a link that needs an address which the target does not have.
func (to *Target) LacksAddress(v *fsm.View) bool {
	for t := range v.Graph.All() {
		for _, l := range t.Links {
			if l.Remote == nil {
				return to.Manager.IsNull() || to.Publish.IsNull()
			}
		}
	}
	return false
}

const (
	// askTimeout limits the calls to other servers together, and maxAsking is how many run at once.
	askTimeout = 4 * time.Second
	maxAsking  = 1024
	// largeExport is the size from which a database may outgrow LMDB's default map of 100 MB.
	largeExport = 20 << 20
)

// Export returns the export of v.
func Export(ctx context.Context, v *fsm.View, to Target) api.IceStormExport {
	// Replicas adopt the database with the highest generation, which counts their elections. The time exceeds that of any
	// database that was left in place.
	now := time.Now()
	c := &icestorm.Contents{Instance: v.Graph.Instance(), Generation: now.Unix(), Stamp: now.UnixNano()}
	out := api.IceStormExport{Notes: []string{}}
	local := false
	for t := range v.Graph.All() {
		c.Topics = append(c.Topics, t.Name)
		for _, s := range t.Subscriptions {
			if s.Group != "" {
				c.Left = append(c.Left, fmt.Sprintf("the queue group %q of topic %q", s.Group, t.Name))
				continue
			}
			r := icestorm.Receiver{Topic: t.Name, Proxy: decode(s.Proxy), QoS: map[string]string{}}
			for _, q := range s.QoS {
				r.QoS[q.Key] = q.Value
			}
			c.Receivers = append(c.Receivers, r)
		}
		for _, l := range t.Links {
			r := icestorm.Receiver{Topic: t.Name, Link: true, Cost: l.Cost}
			switch name, _ := http.LinkName(v, l); {
			case l.Remote == nil:
				local, r.Proxy, r.LinkObject = true, to.Manager, to.Publish
				r.Proxy.Identity = proto.Identity{Name: "topic." + name, Category: c.Instance}
				r.LinkObject.Identity = proto.Identity{Name: name + ".link", Category: c.Instance}
			case len(l.Remote.Proxy) > 0:
				r.Proxy = decode(l.Remote.Proxy)
			default:
				c.Left = append(c.Left, fmt.Sprintf("the link from %q to %q: its target is no Ice proxy", t.Name, name))
				continue
			}
			c.Receivers = append(c.Receivers, r)
		}
	}
	to.askLinkObjects(ctx, c)
	out.File = c.Export()
	out.Topics, out.Left = len(c.Topics), append(otherState(v), c.Left...)
	for _, r := range c.Receivers {
		if r.Link {
			out.Links++
		} else {
			out.Subscribers++
		}
	}
	if local {
		out.Notes = append(out.Notes, fmt.Sprintf("the links work only if IceStorm's TopicManager adapter is at %q and its "+
			"Publish adapter at %q", address(&to.Manager), address(&to.Publish)))
	}
	out.NeedsSortingImport = c.NeedsSortingImport()
	if len(out.File) > largeExport {
		out.Notes = append(out.Notes, "the database may need icestormdb --mapsize and LMDB.MapSize")
	}
	return out
}

func decode(b []byte) proto.Proxy {
	d := proto.NewDecoder(b, proto.Encoding11)
	return d.Proxy()
}

// ParseAddress returns a proxy for an adapter's address, which is a list of endpoints or @ADAPTER.
func ParseAddress(text string) (proto.Proxy, error) {
	if !strings.HasPrefix(text, "@") {
		text = ":" + text
	}
	p, err := proto.ParseProxy("dummy" + text)
	if slices.ContainsFunc(p.Endpoints, func(e proto.Endpoint) bool { return e.Port == 0 }) {
		err = errors.New("each endpoint needs a port")
	}
	return p, err
}

// address reverses ParseAddress.
func address(p *proto.Proxy) string {
	var all []string
	for _, e := range p.Endpoints {
		all = append(all, e.String())
	}
	return cmp.Or(strings.Join(all, ":"), "@"+p.AdapterID)
}

// askLinkObjects completes the links to other servers, and leaves out those whose server does not respond.
func (to *Target) askLinkObjects(ctx context.Context, c *icestorm.Contents) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(maxAsking)
	errs := make([]error, len(c.Receivers))
	for i := range c.Receivers {
		if r := &c.Receivers[i]; r.Link && r.LinkObject.IsNull() {
			asking.Go(func() error {
				r.LinkObject, errs[i] = to.LinkObject(ctx, &r.Proxy)
				return nil
			})
		}
	}
	_ = asking.Wait() // the errors are in errs
	kept := c.Receivers[:0]
	for i, r := range c.Receivers {
		if errs[i] == nil {
			kept = append(kept, r)
		} else {
			c.Left = append(c.Left, fmt.Sprintf("the link from %q to %q: its server must be running for the export: %v",
				r.Topic, r.Proxy.String(), errs[i]))
		}
	}
	c.Receivers = kept
}

// otherState describes the state for which IceStorm has no counterpart.
func otherState(v *fsm.View) []string {
	left := []string{}
	add := func(n int, noun string) {
		if n > 0 {
			left = append(left, api.Plural(n, noun))
		}
	}
	for _, p := range v.Policies {
		left = append(left, fmt.Sprintf("the delivery policy for %q", p.Pattern))
	}
	add(len(v.Tokens), "token")
	add(v.Grants.Len(), "grant")
	add(len(v.Clusters), "registered cluster")
	if v.Routes.Version > 0 {
		left = append(left, "the RMR routes and MEIDs")
	}
	return left
}
