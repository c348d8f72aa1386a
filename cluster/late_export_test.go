package cluster

import (
	"bytes"
	"context"
)

// DelayProposals offers each cluster.propose call to hold. If that returns true, the call fails with an unknown outcome,
// and hold may serve it later.
func (n *Node) DelayProposals(hold func(serve func(context.Context) error) bool) {
	n.Handle("cluster.propose", func(ctx context.Context, from string, body []byte) ([]byte, error) {
		body = bytes.Clone(body)
		if hold(func(ctx context.Context) error { _, err := n.servePropose(ctx, from, body); return err }) {
			return nil, context.Canceled
		}
		return n.servePropose(ctx, from, body)
	})
}
