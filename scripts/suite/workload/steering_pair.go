package workload

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// ends is a set of the two topics of a pair.
type ends [2]bool

var (
	sourceEnd = ends{true, false}
	targetEnd = ends{false, true}
)

// pairShape describes a pair by how it differs from two linked topics with one subscriber each.
type pairShape struct {
	cost     int32
	unlinked bool
	// The destroyed topics are created again, unless they are absent.
	destroyed, absent, unsubscribed ends
}

// pairCycle is what each pair goes through. Most steps make one change, because a second could hide a missed one.
var pairCycle = []pairShape{
	{cost: 6},
	{cost: 6, unsubscribed: targetEnd},
	{cost: 6},
	{unlinked: true},
	{cost: 6},
	{cost: 6, unsubscribed: sourceEnd},
	{cost: 6},
	{cost: 3},
	{unlinked: true, destroyed: targetEnd, absent: targetEnd},
	{unlinked: true},
	{cost: 0},
	{unlinked: true, destroyed: sourceEnd},
	{cost: 3},
	{cost: 3, destroyed: targetEnd},
}

// steeredPair is two topics that only one client changes.
type steeredPair struct {
	// step counts through pairCycle.
	step int
	// state is nil while a change is in flight, and after one has failed.
	state atomic.Pointer[check.PairState]
}

// pairChange takes a pair to its next shape through one node.
type pairChange struct {
	*Steering
	node   Node
	client *topicClient
	conn   *ice.Conn
	state  check.PairState
}

// advance makes the pair's next step. A change that fails may still take effect, so the next step uses new topics.
func (s *Steering) advance(p *steeredPair, n Node) error {
	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	c := pairChange{Steering: s, node: n, client: newClient(n), conn: conn}
	defer c.client.Close()
	if err := catchUp(c.client); err != nil {
		return err
	}

	if old := p.state.Swap(nil); old != nil {
		c.state = *old
	} else {
		name := fmt.Sprintf("steer-%d", s.lastPair.Add(1))
		c.state.Topics = [2]string{name + "-from", name + "-to"}
	}
	p.step++
	shape := pairCycle[p.step%len(pairCycle)]

	for end := range c.state.Topics {
		if err := c.setTopic(end, shape); err != nil {
			return err
		}
		if err := c.setSubscriber(end, !shape.absent[end] && !shape.unsubscribed[end]); err != nil {
			return err
		}
	}
	if err := c.setLink(shape); err != nil {
		return err
	}
	p.state.Store(&c.state)
	return nil
}

func (c *pairChange) invoke(function, key string, v *history.Value) *history.Pending {
	p := c.Log.Invoke(c.state.Topics[0], c.node.Name, function, key, v)
	c.state.Change = p.ID()
	return p
}

func (c *pairChange) setTopic(end int, shape pairShape) error {
	name := c.state.Topics[end]
	if shape.destroyed[end] && c.state.IDs[end] != 0 {
		p := c.invoke("destroy", name, nil)
		err := c.client.Destroy(uncancelled, name, false)
		if !recordOutcome(p, "destroy", nil, err) {
			return err
		}
		c.state.IDs[end] = 0
		c.state.Subscribed[end] = false
		c.state.Linked = false
	}
	if shape.absent[end] || c.state.IDs[end] != 0 {
		return nil
	}

	p := c.invoke("create", name, nil)
	t, err := c.client.Create(uncancelled, name)
	recordOutcome(p, "create", &history.Value{ID: t.ID}, err)
	c.state.IDs[end] = t.ID
	return err
}

func (c *pairChange) setSubscriber(end int, wanted bool) error {
	if c.state.Subscribed[end] == wanted {
		return nil
	}
	name := c.state.Topics[end]
	stale := catchUp(c.client) // Ice looks the topic up in the local replica
	topic, err := c.conn.TopicProxy(c.node.Prefix+name, Patience)
	if err := cmp.Or(stale, err); err != nil {
		return err
	}

	proxy := proto.NewProxy(proto.Identity{Name: c.state.Subscriber(end), Category: "suite"}, c.server.Endpoint())
	c.state.Subscribed[end] = wanted
	if wanted {
		p := c.invoke("subscribe", name, nil)
		err = c.conn.Subscribe(topic.Identity, map[string]string{"retryCount": "-1"}, proxy, Patience)
		recordOutcome(p, "subscribe", nil, err)
		return err
	}
	p := c.invoke("unsubscribe", name, nil)
	err = c.conn.Unsubscribe(topic.Identity, proxy, Patience)
	recordOutcome(p, "unsubscribe", nil, err)
	return err
}

func (c *pairChange) setLink(shape pairShape) (err error) {
	link := api.NewLink{From: c.state.Topics[0], To: c.state.Topics[1], Cost: shape.cost, Replace: c.state.Linked}
	key := link.From + ">" + link.To

	switch {
	case shape.unlinked && c.state.Linked:
		p := c.invoke("unlink", key, nil)
		err = c.client.Unlink(uncancelled, link.From, link.To)
		recordOutcome(p, "unlink", nil, err)
	case shape.unlinked, c.state.Linked && c.state.Cost == shape.cost:
	default:
		function := "link"
		if link.Replace {
			function = "relink"
		}
		p := c.invoke(function, key, &history.Value{Cost: link.Cost})
		_, err = c.client.Link(uncancelled, link)
		recordOutcome(p, function, nil, err)
	}

	c.state.Linked = !shape.unlinked
	c.state.Cost = shape.cost
	return err
}
