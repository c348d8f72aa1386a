package gossip

import (
	"math"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

// roundEvery is the gossip interval. memberlist's ticker runs even with nothing to
// send, and at its default causes a third of an idle follower's wake-ups.
const roundEvery = time.Second

// spaceRounds makes gossip rounds rarer and wider, at the same packet rate.
func spaceRounds(c *memberlist.Config) {
	c.GossipNodes *= int(roundEvery / c.GossipInterval)
	c.GossipInterval = roundEvery
}

// sendFarewell sends this node's leave message without waiting for the next round:
// memberlist adds queued messages to pings. Each ping ends with its reply or timeout.
func (g *Gossip) sendFarewell() {
	g.mu.Lock()
	defer g.mu.Unlock()
	var ids []string
	for id, address := range g.here { // in random order
		if address != nil && id != g.cfg.ID {
			ids = append(ids, id)
		}
	}
	// More pings than memberlist's retransmit limit would leave to chance who gets the message.
	limit := memberlist.DefaultLANConfig().RetransmitMult * int(math.Ceil(math.Log10(float64(len(g.here)+1))))
	for i := 0; i < limit && len(ids) > 0; i++ {
		id := ids[i%len(ids)]
		go g.ping(id, g.here[id])
	}
}

func (g *Gossip) ping(id string, address *net.UDPAddr) {
	_, _ = g.list.Ping(id, address) // a node that misses it hears from the others
}
