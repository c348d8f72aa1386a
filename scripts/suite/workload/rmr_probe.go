package workload

import (
	"context"
	"fmt"
	"slices"

	"floe/scripts/suite/check"
	"floe/transport/rmr/proto"
)

// fixedMEID returns the MEID that the sink on a node's host owns throughout a run. The MEIDs that move cannot show
// whether a node forwards, because all their owners may be on the other side of a partition.
func fixedMEID(node int) string { return fmt.Sprintf("fixed-%d", node) }

// SendProbe sends a message through a node to that node's fixed MEID. It does nothing for a node without applications.
func (a *Apps) SendProbe(ctx context.Context, node string) {
	i := a.position(node)
	if i < 0 {
		return
	}
	m := proto.Message{Type: check.ByMEID, SubID: proto.NoSubID, MEID: []byte(fixedMEID(i))}
	a.send(ctx, a.Nodes[i], a.senders[i], check.ByNode, m)
}

// ProbeArrivedSince reports whether a probe that was sent through a node at or after since has reached its owner.
func (a *Apps) ProbeArrivedSince(node string, since int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	sent, arrived := a.newestProbe[node]
	return arrived && sent >= since
}

// noteProbe records an arrival if it is a probe at the owner of its MEID.
func (a *Apps) noteProbe(got check.Message) {
	if got.Side != "M" || got.MEID != fixedMEID(a.position(got.Sink)) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.newestProbe == nil {
		a.newestProbe = map[string]int64{}
	}
	a.newestProbe[got.Node] = max(a.newestProbe[got.Node], got.SentAt)
}

func (a *Apps) position(node string) int {
	return slices.IndexFunc(a.Nodes, func(n Node) bool { return n.Name == node })
}
