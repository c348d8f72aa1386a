// Package diff lists changes of the graph and of the routes as the API shows them. Apply, import and the history share
// it. Package plan computes the consequences of such changes.
package diff

import (
	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
	"floe/transport/http/internal/plan"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// Steps returns the changes of v's graph that ops request.
func Steps(v *fsm.View, ops ...fsm.Op) []api.Change {
	steps := []api.Change{}
	for _, op := range ops {
		switch o := op.(type) {
		case fsm.CreateTopic:
			steps = append(steps, api.Change{Op: "create", From: o.Name})
		case fsm.DestroyTopic:
			steps = append(steps, api.Change{Op: "destroy", From: o.Name})
		case fsm.Link:
			steps = append(steps, linkStep(v, o))
		case fsm.Unlink:
			steps = append(steps, unlinkStep(v, o))
		case fsm.Subscribe:
			steps = append(steps, api.Change{Op: "subscribe", From: o.Topic, To: proto.Identity(o.Subscription.Identity).String()})
		case fsm.Unsubscribe:
			steps = append(steps, api.Change{Op: "unsubscribe", From: o.Topic, To: proto.Identity(o.Identity).String()})
		case fsm.AddGroup:
			steps = append(steps, plan.GroupAdded(o.Topic, o.Name, 0))
		case fsm.SetGroup:
			steps = append(steps, plan.GroupSet(v, o))
		case fsm.DropGroup:
			steps = append(steps, plan.GroupRemoved(o.Topic, o.Name))
		case fsm.Batch:
			steps = append(steps, Steps(v, o.Ops...)...)
		}
	}
	return steps
}

func linkStep(v *fsm.View, o fsm.Link) api.Change {
	c := api.Change{Op: "link", From: o.From, To: linktarget.Name(v, o.To, o.Remote), Cost: o.Cost, At: icelink.Address(o.Remote)}
	if !o.Replace {
		return c
	}
	target := topics.Identity{Name: "topic." + o.To, Category: v.Graph.Instance()}
	if o.Remote != nil {
		target = o.Remote.Identity
	}
	if l := v.Graph.FindLink(o.From, target); l != nil {
		c.Op, c.Was = "cost", l.Cost
		c.WasAt = icelink.Address(l.Remote)
	}
	return c
}

func unlinkStep(v *fsm.View, o fsm.Unlink) api.Change {
	c := api.Change{Op: "unlink", From: o.From, To: topics.TopicName(o.Target)}
	if l := v.Graph.FindLink(o.From, o.Target); l != nil {
		c.To, _ = plan.LinkName(v, *l)
		c.Cost = l.Cost
		c.At = icelink.Address(l.Remote)
	}
	return c
}
