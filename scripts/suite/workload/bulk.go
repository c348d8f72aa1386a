package workload

import (
	"context"
	"fmt"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// Bulk is the workload of large changes. Each change sets the cost of every link between topics with long names, which
// makes a log entry of megabytes while the state stays small.
type Bulk struct {
	Log   *history.Log
	Nodes []Node
	Seed  uint64

	now  chan Node
	cost int32 // the link cost that the last change set
}

const (
	bulkPace     = 40 * time.Second
	bulkPatience = 30 * time.Second
)

// Setup creates the topics and makes the first change. The cluster must be healthy.
func (b *Bulk) Setup() error {
	b.now = make(chan Node, 1)
	for i := range check.BulkTopics {
		if !create(b.Log, "setup", b.Nodes[0], check.BulkTopic(i)) {
			return fmt.Errorf("create topic %d for large changes: not acknowledged", i)
		}
	}
	b.change(b.Nodes[0])
	return nil
}

// Run makes changes until ctx is done.
func (b *Bulk) Run(ctx context.Context) {
	random := stream(b.Seed, 9000)
	for {
		select {
		case <-ctx.Done():
			return
		case n := <-b.now:
			b.change(n)
		case <-time.After(bulkPace):
			b.change(b.Nodes[random.IntN(len(b.Nodes))])
		}
	}
}

// Now requests an immediate change through the given node, without waiting for it.
func (b *Bulk) Now(n Node) {
	select {
	case b.now <- n:
	default: // a change is already pending
	}
}

func (b *Bulk) change(n Node) {
	b.cost++
	var script strings.Builder
	for from := range check.BulkTopics {
		for to := range check.BulkTopics {
			fmt.Fprintf(&script, "link %s %s %d\n", check.BulkTopic(from), check.BulkTopic(to), b.cost)
		}
	}
	c := n.Client(client.Config{Timeout: bulkPatience})
	defer c.Close()
	p := b.Log.Invoke("bulk", n.Name, "bulk", "", &history.Value{Cost: b.cost})
	applied, err := c.Apply(uncancelled, api.Apply{Script: script.String()})
	recordOutcome(p, "bulk", &history.Value{Index: applied.Index}, err)
}
