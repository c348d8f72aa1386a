package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
	"floe/transport/ice/client"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

// bridge links topics in both directions with the topics of the same name in an IceStorm, or removes those links.
type bridge struct {
	caller icestorm.Caller
	storm  stormAddress
	undo   bool
	done   int // number of links created or removed
}

func runBridge(ctx context.Context, s *command.Session, c *command.Call) error {
	theirs, err := proto.ParseProxy(c.Args[0])
	if err != nil {
		return command.Usagef("%v", err)
	}
	ours, err := ownManager(ctx, s)
	if err != nil {
		return err
	}
	caller := client.New(client.Config{MessageSizeMax: iceReplyLimit})
	defer caller.Close(context.WithoutCancel(ctx))
	here, err := icestorm.Topics(ctx, caller, ours)
	if err != nil {
		return fmt.Errorf("list this cluster's topics over Ice: %w", err)
	}
	b := &bridge{caller: caller, undo: c.Bool("undo")}
	there, err := icestorm.Topics(ctx, caller, theirs)
	if err != nil && b.undo {
		return b.unlinkLocally(ctx, s, here, &theirs, c.Args[1:], err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", theirs.Identity, err)
	}
	b.storm = newStormAddress(ctx, caller, &theirs)

	names := c.Args[1:]
	if len(names) == 0 {
		names = slices.DeleteFunc(slices.Sorted(maps.Keys(here)), func(name string) bool {
			_, both := there[name]
			return !both
		})
	}
	for _, name := range names {
		if err := b.topic(ctx, name, here, there); err != nil {
			return err
		}
	}
	word := "made"
	if b.undo {
		word = "removed"
	}
	return s.Print(bridgeResult{len(names), b.done}, func() {
		s.Linef("%s in both; %s %s", isOrAre(len(names), "topic"), api.Plural(b.done, "link"), word)
	})
}

// bridgeResult is the JSON output of floe import bridge.
type bridgeResult struct {
	Topics int `json:"topics"`
	Links  int `json:"links"`
}

// unlinkLocally removes this cluster's links to an unreachable IceStorm, for the named topics or else for all. The
// links in the other direction stay in IceStorm's database.
func (b *bridge) unlinkLocally(ctx context.Context, s *command.Session, here map[string]proto.Proxy, theirs *proto.Proxy,
	names []string, callErr error) error {
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(here))
	}
	for _, name := range names {
		from, found := here[name]
		if !found {
			return fmt.Errorf("topic %q is not in this cluster", name)
		}
		links, err := icestorm.Links(ctx, b.caller, from)
		if err != nil {
			return fmt.Errorf("topic %q at %s: %w", name, endpointsText(&from), err)
		}
		for i := range links {
			to := &links[i].Topic
			if links[i].Name != name || to.Identity.Category != theirs.Identity.Category || !shareEndpoint(to, theirs) {
				continue
			}
			if err := b.change(ctx, name, &from, to); err != nil {
				return err
			}
		}
	}
	if b.done == 0 { // PROXY may be mistyped
		return fmt.Errorf("%s: %w; no link of this cluster leads there", theirs.Identity, callErr)
	}
	err := s.Print(bridgeResult{b.done, b.done},
		func() { s.Linef("%s of this cluster removed", api.Plural(b.done, "link")) })
	console.Fprintf(s.Err, "note: %s is unreachable (%v), so its own links remain; repeat this command if it is restarted\n",
		theirs.Identity, callErr)
	return err
}

// ownManager returns a proxy of this cluster's topic manager, with the endpoints of all nodes.
func ownManager(ctx context.Context, s *command.Session) (proto.Proxy, error) {
	status, err := s.Client.Status(ctx)
	if err != nil {
		return proto.Proxy{}, err
	}
	manager := proto.NewProxy(proto.Identity{Name: "TopicManager", Category: status.Instance})
	for _, m := range status.Members {
		if list, ok := m.Addresses["ice"]; ok {
			endpoints, err := proto.ParseEndpoints(strings.Join(list, ":"))
			if err != nil {
				return proto.Proxy{}, fmt.Errorf("node %s: %w", m.ID, err)
			}
			manager.Endpoints = append(manager.Endpoints, endpoints...)
		}
	}
	if len(manager.Endpoints) == 0 {
		return proto.Proxy{}, errors.New("no node listens for Ice")
	}
	return manager, nil
}

func (b *bridge) topic(ctx context.Context, name string, here, there map[string]proto.Proxy) error {
	ours, found := here[name]
	theirs, foundThere := there[name]
	if !found || !foundThere {
		return fmt.Errorf("topic %q does not exist in both services", name)
	}

	floe := bridgeEnd{published: ours, called: ours, stored: ours}
	storm := b.storm.end(theirs)
	if err := b.link(ctx, name, &storm, &floe); err != nil { // IceStorm first, as it may have a conflicting link
		return err
	}
	return b.link(ctx, name, &floe, &storm)
}

// link creates or removes one link. It succeeds if the link is already in the desired state.
func (b *bridge) link(ctx context.Context, name string, from, to *bridgeEnd) error {
	exists, there, err := b.findLink(ctx, name, from, to)
	switch {
	case err != nil:
		return err
	case there != b.undo: // nothing to change
		return nil
	case exists && !there:
		return fmt.Errorf("topic %q at %s cannot be linked both ways: its existing link to %s leads elsewhere",
			name, endpointsText(&from.called), to.stored.Identity)
	}

	before := b.done
	if err := b.change(ctx, name, &from.called, &to.stored); err != nil {
		return err
	}
	if created := !b.undo && b.done > before; created {
		return b.checkNewLink(ctx, name, from, to)
	}
	return nil
}

// findLink reports whether from has a link with the identity of to, and whether that link leads there. An endpoint that
// both sides publish proves nothing.
func (b *bridge) findLink(ctx context.Context, name string, from, to *bridgeEnd) (exists, there bool, err error) {
	links, err := icestorm.Links(ctx, b.caller, from.called)
	if err != nil {
		return false, false, fmt.Errorf("topic %q at %s: %w", name, endpointsText(&from.called), err)
	}
	i := slices.IndexFunc(links, func(l proto.LinkInfo) bool { return l.Topic.Identity == to.stored.Identity })
	if i < 0 {
		return false, false, nil
	}

	there = slices.ContainsFunc(links[i].Topic.Endpoints, func(e proto.Endpoint) bool {
		return hasEndpoint(&to.published, &e) && !hasEndpoint(&from.published, &e)
	})
	return true, there, nil
}

// checkNewLink removes a new link again if its source has taken the target for itself.
func (b *bridge) checkNewLink(ctx context.Context, name string, from, to *bridgeEnd) error {
	exists, there, err := b.findLink(ctx, name, from, to)
	if !exists || there {
		return err
	}

	remover := bridge{caller: b.caller, undo: true}
	if err := remover.change(ctx, name, &from.called, &to.stored); err != nil {
		return err
	}
	return fmt.Errorf("topic %q would be linked to itself at %s: give an address of IceStorm that only its host has, "+
		"or set its PublishedEndpoints", name, endpointsText(&to.stored))
}

func (b *bridge) change(ctx context.Context, name string, from, to *proto.Proxy) error {
	operation := "link"
	params, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	params = proto.AppendProxy(params, to, proto.Encoding11)
	if b.undo {
		operation = "unlink"
	} else {
		params = proto.AppendInt32(params, 0) // cost 0 carries every event
	}
	reply, err := b.caller.Call(ctx, from, operation, proto.ModeNormal, nil, proto.EndEncapsulation(params, start))
	if err == nil {
		err = reply.Err()
	}
	if b.alreadyApplied(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s topic %q at %s: %w", operation, name, endpointsText(from), err)
	}
	b.done++
	return nil
}

// alreadyApplied reports whether a link or unlink was refused because it had already happened. That is possible despite
// the check in link, because a floe node may list its links from a stale replica.
func (b *bridge) alreadyApplied(refused error) bool {
	already := proto.TypeLinkExists
	if b.undo {
		already = proto.TypeNoSuchLink
	}
	var e *proto.UserException
	return errors.As(refused, &e) && e.TypeID == already
}

func shareEndpoint(a, b *proto.Proxy) bool {
	return slices.ContainsFunc(a.Endpoints, func(e proto.Endpoint) bool { return hasEndpoint(b, &e) })
}

func hasEndpoint(p *proto.Proxy, e *proto.Endpoint) bool {
	return slices.ContainsFunc(p.Endpoints, func(o proto.Endpoint) bool { return hostPort(e) == hostPort(&o) })
}

func endpointsText(p *proto.Proxy) string {
	parts := make([]string, len(p.Endpoints))
	for i := range p.Endpoints {
		parts[i] = p.Endpoints[i].String()
	}
	return strings.Join(parts, ":")
}

func isOrAre(n int, thing string) string {
	if n == 1 {
		return "1 " + thing + " is"
	}
	return api.Plural(n, thing) + " are"
}
