package client

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"floe/transport/http/api"
)

// post sends a POST request that changes nothing.
func post[T any](ctx context.Context, c *Client, path string, body any) (T, error) {
	var out T
	err := c.call(ctx, request{method: http.MethodPost, path: path, body: body}, &out)
	return out, err
}

// Routes returns the route table and the MEID map as a route file that can be loaded again.
func (c *Client) Routes(ctx context.Context) ([]byte, error) {
	return get[[]byte](ctx, c, "/v1/routes", nil)
}

// LoadedRoutes is like Routes, but omits the routes that are derived from the RIC inventory.
func (c *Client) LoadedRoutes(ctx context.Context) ([]byte, error) {
	return get[[]byte](ctx, c, "/v1/routes", url.Values{"loaded": {"true"}})
}

// CheckRoutes validates a route file and returns its errors and warnings.
func (c *Client) CheckRoutes(ctx context.Context, text string) (api.Checked, error) {
	return post[api.Checked](ctx, c, "/v1/routes/check", text)
}

// DiffRoutes returns the changes that loading a route file would make.
func (c *Client) DiffRoutes(ctx context.Context, text string) (api.RoutesDiff, error) {
	return post[api.RoutesDiff](ctx, c, "/v1/routes/diff", text)
}

// LoadRoutes loads a route file atomically. It fails with [api.Changed] unless ifVersion is nil or the current version.
func (c *Client) LoadRoutes(ctx context.Context, text string, ifVersion *uint64) (api.Loaded, error) {
	return change[api.Loaded](ctx, c, http.MethodPost, "/v1/routes", atVersion(ifVersion), text)
}

// LoadValidRoutes is like LoadRoutes, but skips records with invalid fields and reports each as a finding.
func (c *Client) LoadValidRoutes(ctx context.Context, text string, ifVersion *uint64) (api.Loaded, error) {
	query := url.Values{"leave_out": {"true"}}
	maps.Copy(query, atVersion(ifVersion))
	return change[api.Loaded](ctx, c, http.MethodPost, "/v1/routes", query, text)
}

func atVersion(version *uint64) url.Values {
	if version == nil {
		return nil
	}
	return url.Values{"if_version": {strconv.FormatUint(*version, 10)}}
}

// LookupRoute returns where a message would go.
func (c *Client) LookupRoute(ctx context.Context, q api.RouteQuery) (api.RouteFound, error) {
	return get[api.RouteFound](ctx, c, "/v1/routes/lookup", routeValues(q))
}

// TraceMessage is like LookupRoute, and also explains the state of the sender and of the endpoints.
func (c *Client) TraceMessage(ctx context.Context, q api.RouteQuery) (api.RouteFound, error) {
	return get[api.RouteFound](ctx, c, "/v1/trace/message", routeValues(q))
}

func routeValues(q api.RouteQuery) url.Values {
	values := url.Values{"mtype": {strconv.Itoa(int(q.MType))}, "subid": {strconv.Itoa(int(q.SubID))}}
	if q.MEID != "" {
		values.Set("meid", q.MEID)
	}
	if q.Sender != "" {
		values.Set("sender", q.Sender)
	}
	return values
}

// Apps returns the RMR applications that requested a route table, sorted by name.
func (c *Client) Apps(ctx context.Context) ([]api.App, error) {
	return get[[]api.App](ctx, c, "/v1/apps", nil)
}

// Relay returns which message types are relayed through floe.
func (c *Client) Relay(ctx context.Context) (api.Relay, error) {
	return get[api.Relay](ctx, c, "/v1/routes/relay", nil)
}

// SetRelay turns relaying on or off, for one message type or for all.
func (c *Client) SetRelay(ctx context.Context, r api.SetRelay) (api.Relay, error) {
	return change[api.Relay](ctx, c, http.MethodPost, "/v1/routes/relay", nil, r)
}

// MEIDs returns all MEIDs sorted by name.
func (c *Client) MEIDs(ctx context.Context) ([]api.MEID, error) {
	return get[[]api.MEID](ctx, c, "/v1/meids", nil)
}

// MEID returns one MEID with its owner. It fails with [api.NoSuchMEID] if the MEID is unknown.
func (c *Client) MEID(ctx context.Context, meid string) (api.MEID, error) {
	return get[api.MEID](ctx, c, "/v1/meids", url.Values{"meid": {meid}})
}

// MEIDsLike returns up to limit MEIDs that start with prefix, sorted.
func (c *Client) MEIDsLike(ctx context.Context, prefix string, limit int) ([]api.MEID, error) {
	return get[[]api.MEID](ctx, c, "/v1/meids", url.Values{"prefix": {prefix}, "limit": {strconv.Itoa(limit)}})
}

// SetMEIDs assigns MEIDs to an owner.
func (c *Client) SetMEIDs(ctx context.Context, owner string, meids []string) (api.MEIDsChanged, error) {
	if err := checkText(append([]string{owner}, meids...)...); err != nil {
		return api.MEIDsChanged{}, err
	}
	return change[api.MEIDsChanged](ctx, c, http.MethodPost, "/v1/meids", nil, api.SetMEIDs{Owner: owner, MEIDs: meids})
}

// DeleteMEIDs deletes MEIDs. It ignores unknown ones.
func (c *Client) DeleteMEIDs(ctx context.Context, meids []string) (api.MEIDsChanged, error) {
	if err := checkText(meids...); err != nil {
		return api.MEIDsChanged{}, err
	}
	return change[api.MEIDsChanged](ctx, c, http.MethodDelete, "/v1/meids", nil, api.DeleteMEIDs{MEIDs: meids})
}

const listenersPath = "/v1/routes/listeners"

// Listeners returns the addresses that were added with AddListeners, sorted.
func (c *Client) Listeners(ctx context.Context) (api.Listeners, error) {
	return get[api.Listeners](ctx, c, listenersPath, nil)
}

// AddListeners makes floe send route tables to the given control addresses, and returns the new list.
func (c *Client) AddListeners(ctx context.Context, addresses []string) (api.Listeners, error) {
	return c.changeListeners(ctx, http.MethodPost, addresses)
}

// RemoveListeners removes addresses, which must all be listed, and returns the new list.
func (c *Client) RemoveListeners(ctx context.Context, addresses []string) (api.Listeners, error) {
	return c.changeListeners(ctx, http.MethodDelete, addresses)
}

func (c *Client) changeListeners(ctx context.Context, method string, addresses []string) (api.Listeners, error) {
	if err := checkText(addresses...); err != nil {
		return api.Listeners{}, err
	}
	return change[api.Listeners](ctx, c, method, listenersPath, nil, api.Listeners{Addresses: addresses})
}

// MessageTypes returns the names of RMR message types, sorted by number.
func (c *Client) MessageTypes(ctx context.Context) ([]api.MessageType, error) {
	return get[[]api.MessageType](ctx, c, "/v1/routes/types", nil)
}

// ForgetApp removes an RMR application's registration and RIC subscriptions. Unless force is set, it fails with
// [api.InUse] if the application is connected.
func (c *Client) ForgetApp(ctx context.Context, name string, force bool) (api.ForgottenApp, error) {
	if c.plan != nil { // its plan is no api.Plan; see PlanForgetApp
		return api.ForgottenApp{}, errors.ErrUnsupported
	}
	q := url.Values{"name": {name}, "force": {strconv.FormatBool(force)}}
	return change[api.ForgottenApp](ctx, c, http.MethodDelete, "/v1/apps", q, nil)
}

// PlanForgetApp returns what ForgetApp would, and changes nothing.
func (c *Client) PlanForgetApp(ctx context.Context, name string, force bool) (gone api.ForgottenApp, err error) {
	q := url.Values{"name": {name}, "force": {strconv.FormatBool(force)}}
	err = c.call(ctx, request{method: http.MethodDelete, path: "/v1/apps/plan", query: q}, &gone)
	return gone, err
}
