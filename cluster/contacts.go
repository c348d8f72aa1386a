package cluster

import (
	"slices"
	"time"

	"floe/cluster/internal/peers"
	"floe/cluster/logstore"
)

// A node's routine hellos go to the voters only, so their number does not grow
// with the cluster. Gossip supplies the addresses and liveness of the others.

// few is how many addresses of one kind a round tries beyond those of the voters.
// They are drawn at random, so repeated rounds reach all.
const few = 5

// places returns where a node looks for its cluster: at the voters, at a few other
// members, and at the given join addresses. A non-voter turns to other members only
// when the voters stay silent, or every election would connect all of them to each other.
func (n *Node) places(join []string) []string {
	ids := n.voters()
	voters := n.book.Of(ids)
	since := n.votersSilent.Load()
	if len(voters) > 0 && !slices.Contains(ids, n.id) && (since == nil || time.Since(*since) < 2*lookLater) {
		return n.distinct(voters, join)
	}
	others, _ := n.book.All()
	others = slices.DeleteFunc(others, func(a string) bool { return slices.Contains(voters, a) })
	return n.distinct(voters, peers.Sample(others, few), join)
}

// noteVoters records whether a voter was among those that answered a round.
func (n *Node) noteVoters(infos []nodeInfo) {
	voters := n.voters()
	if slices.ContainsFunc(infos, func(info nodeInfo) bool {
		return info.Cluster == n.clusterID() && info.State == logstore.Member && info.Role != roleOutOfService && slices.Contains(voters, info.ID)
	}) {
		n.votersSilent.Store(nil)
	} else {
		n.votersSilent.CompareAndSwap(nil, new(time.Now()))
	}
}

// routinePlaces returns whom a node greets while it has a leader. Voters also
// check on members that seem to be down, and on the join list.
func (h *half) routinePlaces(silent map[string]int) []string {
	n, ids := h.n, h.voters()
	if !slices.Contains(ids, n.id) {
		return n.distinct(n.book.Of(ids))
	}
	for _, id := range serverNames(n.View()) {
		if silent[id] > 0 || !n.Alive(id) || h.leads() && h.trans.Lost(id) {
			ids = append(ids, id)
		}
	}
	return n.distinct(n.book.Of(ids), peers.Sample(n.cfg.Join, few))
}

// distinct joins lists of addresses, without repeats and without this node's own.
func (n *Node) distinct(lists ...[]string) (all []string) {
	for _, address := range slices.Concat(lists...) {
		if address != n.cfg.Network.Address && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// voterAddresses returns the addresses that a node passes on: those of the voters,
// and its own. Until it knows the voters, it passes on what it was told.
func (n *Node) voterAddresses() map[string]string {
	addresses, voters := map[string]string{}, n.voters()
	if len(voters) == 0 {
		_, addresses = n.book.All()
	}
	for _, id := range voters {
		if address, ok := n.book.Pick(id); ok {
			addresses[id] = address
		}
	}
	addresses[n.id] = n.cfg.Network.Address
	return addresses
}
