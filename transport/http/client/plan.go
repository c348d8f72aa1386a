package client

import (
	"context"
	"errors"

	"floe/transport/http/api"
)

// Plan returns the consequences of a change without making it. change must make one call on the client that it gets:
// Destroy, Unlink, UnlinkMessages, Unsubscribe, SetPolicy, RemovePolicy, AddGroup, SetGroup, RemoveGroup, AddToken,
// RemoveToken, RetireSecrets or a restore. For any other change, the error is [errors.ErrUnsupported].
func (c *Client) Plan(change func(*Client) error) (api.Plan, error) {
	planning := *c
	planning.plan = &api.Plan{}
	err := change(&planning)
	return *planning.plan, err
}

// Within returns a client whose changes fail with [api.Changed] if they would do more than the plan with that scope. The
// empty scope, which an older node's plan has, sets no limit.
func (c *Client) Within(scope string) *Client {
	limited := *c
	limited.scope = scope
	return &limited
}

// requestPlan sends the change r to the path of its plan. A node that lacks that path cannot mistake it for the change.
func (c *Client) requestPlan(ctx context.Context, r request) error {
	r.path += "/plan"
	r.change = false
	direct := *c
	direct.plan = nil
	direct.config.Stale = false
	err := direct.call(ctx, r, c.plan)
	if refused, ok := errors.AsType[*api.Error](err); ok && (refused.Kind == api.NotFound || refused.Kind == api.MethodUnknown) {
		return errors.ErrUnsupported
	}
	return err
}
