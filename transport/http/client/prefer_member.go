package client

import (
	"cmp"
	"context"
	"errors"
)

var errNoMember = errors.New("the node is in no cluster")

// isLocalRead reports whether a node responds to r from its local replica, without a leader.
func (c *Client) isLocalRead(r request) bool {
	return !r.change && (c.config.Stale || r.path == "/v1/status" || r.path == "/v1/members")
}

// preferMember is like failover. But a node that is in no cluster still describes the one that it last knew, so such a
// response counts only if no member gives one.
func (c *Client) preferMember(ctx context.Context, r request, try func(address string, r request, left int) error) error {
	r.fromMember = c.isLocalRead(r) && len(c.config.Addresses) > 1
	outsider := ""
	err := c.failover(ctx, func(address string, left int) error {
		if outsider != "" {
			left++ // keep a share of the time for it
		}
		err := try(address, r, left)
		if errors.Is(err, errNoMember) {
			outsider = cmp.Or(outsider, address)
		}
		return err
	})
	if outsider == "" || !canFailOver(err) {
		return err
	}
	r.fromMember = false
	return try(outsider, r, 1)
}
