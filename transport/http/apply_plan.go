package http

import (
	"errors"
	"maps"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
)

// graphPlan computes the ops that turn the current graph into the desired one.
type graphPlan struct {
	view    *fsm.View
	remote  func(cluster, topic string) (topics.Remote, error)
	changes []api.Change
	ops     []fsm.Op
	// permissions limit what is pruned. view holds only what they may see.
	permissions *access.Permissions
}

// shownLink identifies a link by the names that [api.Link] uses.
type shownLink struct{ from, to, remote string }

// compare plans the changes: it adds missing topics and links, updates costs that differ and, with prune, removes
// everything that the script does not mention.
func (p *graphPlan) compare(desired *desiredGraph, prune bool) error {
	for _, name := range desired.topics {
		if p.view.Graph.Topic(name) == nil {
			p.step(api.Change{Op: "create", From: name}, fsm.CreateTopic{Name: name})
		}
	}
	kept := map[shownLink]bool{}
	for _, l := range desired.links {
		shown, err := p.link(l, desired.named)
		if err != nil {
			return err
		}
		kept[shown] = true
	}
	if prune {
		p.prune(desired, kept)
	}
	return nil
}

func (p *graphPlan) step(c api.Change, op fsm.Op) {
	p.changes = append(p.changes, c)
	p.ops = append(p.ops, op)
}

// link plans the creation of a link or a change of its cost, unless it already matches. It returns the link's names.
func (p *graphPlan) link(l desiredLink, declared map[string]bool) (shownLink, error) {
	req := l.req
	if req.Cluster == p.view.Graph.Instance() {
		req.Cluster = ""
	}
	for _, name := range localTopics(req) {
		if err := p.permissions.Check(access.See, name); err != nil {
			return shownLink{}, err
		}
		if p.view.Graph.Topic(name) == nil && !declared[name] {
			return shownLink{}, lineError(l.line, (&topics.Error{Kind: topics.ErrNoTopic, Name: name}).Error())
		}
	}
	shown := shownAs(req)
	old, exists := p.existing(shown)
	if exists && old.Cost == req.Cost {
		return shown, nil
	}
	op, err := p.linkOp(req, old, exists)
	if errors.As(err, new(*access.Denial)) {
		return shown, err
	}
	if err != nil {
		return shown, lineError(l.line, err.Error())
	}
	if exists {
		p.step(api.Change{Op: "cost", From: req.From, To: shown.to, Cost: req.Cost, Was: old.Cost}, op)
	} else {
		p.step(api.Change{Op: "link", From: req.From, To: shown.to, Cost: req.Cost}, op)
	}
	return shown, nil
}

// localTopics returns the ends of a link that are topics of this cluster.
func localTopics(req api.NewLink) []string {
	if req.Cluster != "" || req.Messages {
		return []string{req.From}
	}
	return []string{req.From, req.To}
}

// shownAs returns the names that a requested link will have once it exists.
func shownAs(req api.NewLink) shownLink {
	switch {
	case req.Messages:
		return shownLink{req.From, api.ToMessages + ":" + req.To, api.ToMessages}
	case req.Cluster != "":
		return shownLink{req.From, req.Cluster + "/" + req.To, "floe " + req.Cluster}
	}
	return shownLink{from: req.From, to: req.To}
}

func (p *graphPlan) linkOp(req api.NewLink, old topics.Link, exists bool) (fsm.Op, error) {
	op := fsm.Link{From: req.From, To: req.To, Cost: req.Cost, Replace: exists}
	if req.Cluster == "" && !req.Messages {
		return op, nil
	}
	op.To = ""
	if exists {
		op.Remote = old.Remote
		return op, nil
	}
	var err error
	var remote topics.Remote
	if req.Messages {
		remote, err = toMessages(req)
	} else {
		remote, err = p.remote(req.Cluster, req.To)
	}
	op.Remote = &remote
	return op, err
}

func (p *graphPlan) existing(shown shownLink) (topics.Link, bool) {
	t := p.view.Graph.Topic(shown.from)
	if t == nil {
		return topics.Link{}, false
	}
	for _, l := range t.Links {
		if to, remote := LinkName(p.view, l); to == shown.to && remote == shown.remote {
			return l, true
		}
	}
	return topics.Link{}, false
}

// prune plans the removal of links and topics that the script does not mention. A link to an external IceStorm is kept
// as long as its topic is, because scripts cannot express such links.
func (p *graphPlan) prune(desired *desiredGraph, kept map[shownLink]bool) {
	named := maps.Clone(desired.named)
	for _, l := range desired.links {
		req := l.req
		if req.Cluster == p.view.Graph.Instance() {
			req.Cluster = ""
		}
		for _, name := range localTopics(req) {
			named[name] = true
		}
	}
	for t := range p.view.Graph.All() {
		if p.permissions.Allows(access.Manage, t.Name) {
			p.pruneLinks(t, kept)
		}
	}
	for t := range p.view.Graph.All() {
		if !named[t.Name] && p.permissions.Allows(access.Manage, t.Name) {
			p.step(api.Change{Op: "destroy", From: t.Name}, fsm.DestroyTopic{Name: t.Name})
		}
	}
}

func (p *graphPlan) pruneLinks(t *topics.Topic, kept map[shownLink]bool) {
	for _, l := range t.Links {
		shown, remote := LinkName(p.view, l)
		if kept[shownLink{t.Name, shown, remote}] || remote == "icestorm" {
			continue
		}
		p.step(api.Change{Op: "unlink", From: t.Name, To: shown},
			fsm.Unlink{From: t.Name, Target: p.view.Graph.TargetIdentity(l)})
	}
}
