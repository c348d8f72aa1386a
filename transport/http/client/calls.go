package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"floe/transport/http/api"
)

func get[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	var out T
	err := c.call(ctx, request{method: http.MethodGet, path: path, query: query}, &out)
	return out, err
}

func change[T any](ctx context.Context, c *Client, method, path string, query url.Values, body any) (T, error) {
	var out T
	err := c.call(ctx, request{method: method, path: path, query: query, body: body, change: true}, &out)
	return out, err
}

// Topics returns all topics sorted by name.
func (c *Client) Topics(ctx context.Context) ([]api.Topic, error) {
	return get[[]api.Topic](ctx, c, "/v1/topics", nil)
}

// TopicsMatching returns the topics that match a pattern, sorted by name.
func (c *Client) TopicsMatching(ctx context.Context, pattern string) ([]api.Topic, error) {
	return get[[]api.Topic](ctx, c, "/v1/topics", url.Values{"match": {pattern}})
}

// Topic returns one topic. It fails with [api.NoSuchTopic] if there is none of that name.
func (c *Client) Topic(ctx context.Context, name string) (api.Topic, error) {
	return get[api.Topic](ctx, c, "/v1/topics", url.Values{"name": {name}})
}

// Create creates a topic.
func (c *Client) Create(ctx context.Context, name string) (api.Topic, error) {
	if err := checkText(name); err != nil {
		return api.Topic{}, err
	}
	return change[api.Topic](ctx, c, http.MethodPost, "/v1/topics", nil, api.NewTopic{Name: name})
}

// CreateEach creates topics in order until one fails, in a single request. It returns an error or nil for each of the
// first few names, at least one if there are any. The other topics were not created, and may be sent again.
func (c *Client) CreateEach(ctx context.Context, names []string) []error {
	size := 0
	if end := slices.IndexFunc(names, func(name string) bool {
		size += len(name) + 1
		return size > maxBatchBytes || name == "" || checkText(name) != nil
	}); end == 0 {
		_, err := c.Create(ctx, names[0])
		return []error{err}
	} else if end > 0 {
		names = names[:end]
	}
	return c.changeEach(ctx, "/v1/topics/batch", api.NewTopics{Names: names}, len(names))
}

// maxBatchBytes keeps the names of a request within the limit of a body, even if JSON escapes every byte.
const maxBatchBytes = 128 << 10

// changeEach sends a request for n changes, and returns the outcomes of the first few.
func (c *Client) changeEach(ctx context.Context, path string, body any, n int) []error {
	if n == 0 {
		return nil
	}
	outcomes, err := change[[]api.ChangeOutcome](ctx, c, http.MethodPost, path, nil, body)
	if err == nil && (len(outcomes) == 0 || len(outcomes) > n) {
		err = errorf(api.UnknownOutcome, "outcome unknown: %d results for %d changes", len(outcomes), n)
	}
	if e, ok := errors.AsType[*api.Error](err); ok &&
		slices.Contains([]api.Kind{api.UnknownOutcome, api.Cancelled, api.Internal}, e.Kind) {
		return slices.Repeat([]error{err}, n) // any of them may have been made
	}
	if err != nil {
		return []error{err}
	}
	errs := make([]error, len(outcomes))
	for i, o := range outcomes {
		if o.Error == nil {
			continue
		}
		if i > 0 && canFailOver(o.Error) { // as the first change of the next request, it can go to another node
			return errs[:i]
		}
		errs[i] = o.Error
	}
	return errs
}

// Destroy deletes a topic with its links and subscriptions. Without force, a route to the topic causes [api.InUse].
func (c *Client) Destroy(ctx context.Context, name string, force bool) error {
	query := url.Values{"name": {name}}
	if force {
		query.Set("force", "true")
	}
	return c.discard(ctx, "/v1/topics", query)
}

// Links returns all links sorted by source.
func (c *Client) Links(ctx context.Context) ([]api.Link, error) {
	return get[[]api.Link](ctx, c, "/v1/links", nil)
}

// TopicLinks returns the links of one topic in order of creation.
func (c *Client) TopicLinks(ctx context.Context, topic string) ([]api.Link, error) {
	return get[[]api.Link](ctx, c, "/v1/links", url.Values{"topic": {topic}})
}

// Link creates a link. If l.Replace is set, it changes the cost of an existing link, and with l.At its address.
func (c *Client) Link(ctx context.Context, l api.NewLink) (api.Link, error) {
	if err := checkText(l.From, l.To, l.Cluster, l.At); err != nil {
		return api.Link{}, err
	}
	return change[api.Link](ctx, c, http.MethodPost, "/v1/links", nil, l)
}

// LinkWithoutCost is like Link, but ignores l.Cost. A link to another cluster or server that it replaces keeps its cost.
func (c *Client) LinkWithoutCost(ctx context.Context, l api.NewLink) (api.Link, error) {
	if err := checkText(l.From, l.To, l.Cluster, l.At); err != nil {
		return api.Link{}, err
	}
	body := struct {
		api.NewLink
		Cost *int32 `json:"cost,omitempty"`
	}{NewLink: l}
	return change[api.Link](ctx, c, http.MethodPost, "/v1/links", nil, body)
}

// Unlink removes a link. to is the target's name as in [api.Link].
func (c *Client) Unlink(ctx context.Context, from, to string) error {
	return c.discard(ctx, "/v1/links", url.Values{"from": {from}, "to": {to}})
}

// UnlinkMessages removes a link to an RMR message type, given as MTYPE or MTYPE/SUBID.
func (c *Client) UnlinkMessages(ctx context.Context, from, messages string) error {
	return c.discard(ctx, "/v1/links", url.Values{"from": {from}, "to": {messages}, "messages": {"true"}})
}

// discard deletes something that may have queued events.
func (c *Client) discard(ctx context.Context, path string, query url.Values) error {
	removed, err := change[api.Removed](ctx, c, http.MethodDelete, path, query, nil)
	if removed.Discarded != nil && c.config.OnDiscard != nil {
		c.config.OnDiscard(*removed.Discarded)
	}
	if removed.Warning != "" && c.config.OnWarning != nil {
		c.config.OnWarning(removed.Warning)
	}
	return err
}

// Subscribers returns the Ice subscribers and links of the given topics, or of all topics if none is given.
// [Client.Clients] lists the subscribers of all protocols.
func (c *Client) Subscribers(ctx context.Context, topics ...string) ([]api.Subscriber, error) {
	query := url.Values{}
	if len(topics) > 0 {
		query["topic"] = topics
	}
	return get[[]api.Subscriber](ctx, c, "/v1/subscribers", query)
}

// Unsubscribe removes a subscription, named by its Ice identity.
func (c *Client) Unsubscribe(ctx context.Context, topic, identity string) error {
	query := url.Values{"topic": {topic}, "identity": {identity}}
	return c.discard(ctx, "/v1/subscribers", query)
}

// Graph returns a consistent snapshot of all topics and links.
func (c *Client) Graph(ctx context.Context) (api.Graph, error) {
	return get[api.Graph](ctx, c, "/v1/graph", nil)
}

// Apply changes the graph to match a script, atomically.
func (c *Client) Apply(ctx context.Context, a api.Apply) (api.Applied, error) {
	if err := checkScript(a.Script); err != nil {
		return api.Applied{}, err
	}
	return change[api.Applied](ctx, c, http.MethodPost, "/v1/apply", nil, a)
}

// Clusters returns the registered floe clusters that links can lead to.
func (c *Client) Clusters(ctx context.Context) ([]api.Cluster, error) {
	return get[[]api.Cluster](ctx, c, "/v1/clusters", nil)
}

// AddCluster registers another floe cluster, or updates its addresses.
func (c *Client) AddCluster(ctx context.Context, cluster api.Cluster) (api.Cluster, error) {
	if err := checkText(cluster.Name); err != nil {
		return api.Cluster{}, err
	}
	return change[api.Cluster](ctx, c, http.MethodPost, "/v1/clusters", nil, cluster)
}

// RemoveCluster unregisters another floe cluster.
func (c *Client) RemoveCluster(ctx context.Context, name string) error {
	_, err := change[api.Removed](ctx, c, http.MethodDelete, "/v1/clusters", url.Values{"name": {name}}, nil)
	return err
}

// Members returns the cluster's nodes, as seen by the responding node.
func (c *Client) Members(ctx context.Context) ([]api.Member, error) {
	return get[[]api.Member](ctx, c, "/v1/members", nil)
}

// Status returns the state of the cluster, as seen by the responding node.
func (c *Client) Status(ctx context.Context) (api.Status, error) {
	return get[api.Status](ctx, c, "/v1/status", nil)
}

// Join makes the responding node join the cluster at one of the given peer addresses.
func (c *Client) Join(ctx context.Context, addresses []string, token string) (api.Done, error) {
	return change[api.Done](ctx, c, http.MethodPost, "/v1/join", nil, api.Join{Addresses: addresses, Token: token})
}

// Leave makes the responding node leave its cluster.
func (c *Client) Leave(ctx context.Context) (api.Done, error) {
	return change[api.Done](ctx, c, http.MethodPost, "/v1/leave", nil, nil)
}

// ForceLeave is like Leave, even if no member can take the node's durable events.
func (c *Client) ForceLeave(ctx context.Context) (api.Done, error) {
	return change[api.Done](ctx, c, http.MethodPost, "/v1/leave", url.Values{"force": {"true"}}, nil)
}

// Remove removes a node from the cluster.
func (c *Client) Remove(ctx context.Context, id string, force bool) (api.Done, error) {
	return change[api.Done](ctx, c, http.MethodPost, "/v1/remove", nil, api.Remove{ID: id, Force: force})
}

// Handover returns how far a node that left or was removed has handed over its backlogs.
func (c *Client) Handover(ctx context.Context, node string) (api.Handover, error) {
	return get[api.Handover](ctx, c, "/v1/handover", url.Values{"node": {node}})
}

// Transfer transfers leadership to the node with the given id. If id is empty, the leader chooses.
func (c *Client) Transfer(ctx context.Context, id string) (api.Done, error) {
	return change[api.Done](ctx, c, http.MethodPost, "/v1/transfer", nil, api.Transfer{ID: id})
}

// Drain makes the responding node hand off its work. With undo, it returns the node to service.
func (c *Client) Drain(ctx context.Context, undo bool) (api.Done, error) {
	return change[api.Done](ctx, c, http.MethodPost, "/v1/drain", nil, api.Drain{Undo: undo})
}

// Settings returns the responding node's runtime settings.
func (c *Client) Settings(ctx context.Context) ([]api.Setting, error) {
	return get[[]api.Setting](ctx, c, "/v1/settings", nil)
}

// Set changes a runtime setting of the responding node. The change lasts until that node stops.
func (c *Client) Set(ctx context.Context, s api.Setting) error {
	_, err := change[api.Setting](ctx, c, http.MethodPost, "/v1/settings", nil, s)
	return err
}

// String returns a human-readable description of how current the replica is.
func (c Copy) String() string {
	age := "has not heard a leader since it started"
	if c.Age >= 0 {
		age = "heard the leader " + strconv.FormatFloat(c.Age.Seconds(), 'f', 1, 64) + "s ago"
	}
	return "answered by node " + c.Node + " at applied index " + strconv.FormatUint(c.Index, 10) + ", which " + age
}

// ImportIceStorm adds an IceStorm's topics, links and subscribers. It is atomic unless req.Parts lets it be split.
func (c *Client) ImportIceStorm(ctx context.Context, req api.ImportIceStorm) (api.Imported, error) {
	texts := append([]string{req.Instance}, req.Topics...)
	for _, r := range req.Receivers {
		texts = slices.AppendSeq(slices.AppendSeq(append(texts, r.Topic), maps.Keys(r.QoS)), maps.Values(r.QoS))
	}
	if err := checkText(texts...); err != nil {
		return api.Imported{}, err
	}
	return change[api.Imported](ctx, c, http.MethodPost, "/v1/import/icestorm", nil, req)
}

// ImportRouteManager imports the state of rtmgr, the O-RAN route manager.
func (c *Client) ImportRouteManager(ctx context.Context, req api.ImportRouteManager) (api.RoutesImported, error) {
	if err := checkText(req.Texts...); err != nil {
		return api.RoutesImported{}, err
	}
	return change[api.RoutesImported](ctx, c, http.MethodPost, "/v1/import/rtmgr", nil, req)
}

// Ready returns nil if the node at the first address has caught up with a leader, and otherwise the reason.
func (c *Client) Ready(ctx context.Context) error { return c.probe(ctx, "/readyz") }

// ReadyForTraffic returns nil if the node at the first address accepts events and messages, and otherwise the reason.
func (c *Client) ReadyForTraffic(ctx context.Context) error { return c.probe(ctx, "/readyz/traffic") }

// probe queries a health endpoint, which needs no token and responds in plain text.
func (c *Client) probe(ctx context.Context, path string) error {
	if len(c.config.Addresses) == 0 {
		return combineErrors(nil)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	address, r := c.config.Addresses[0], request{method: http.MethodGet, path: path}
	response, err := c.sendProbe(ctx, address, r)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusServiceUnavailable:
		reason, _ := io.ReadAll(io.LimitReader(response.Body, 4096)) // a partial reason will do
		return &api.Error{Kind: api.NotReady, Message: "not ready: " + strings.TrimSpace(string(reason))}
	}
	return responseError(address, r, response)
}

// sendProbe sends the token only if a proxy asks for credentials. So a probe also works at the metrics listener of a node
// with TLS, and at a node that is still loading its data.
func (c *Client) sendProbe(ctx context.Context, address string, r request) (*http.Response, error) {
	req, err := c.build(ctx, address, r)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(req)
	if err != nil {
		return nil, transportError(address, r, err)
	}
	if c.config.Token == "" || !asksForCredentials(response, r.path) {
		return response, nil
	}
	response.Body.Close()

	req = req.Clone(ctx)
	if err := c.addToken(address, r, req); err != nil {
		return nil, err
	}
	response, err = c.http.Do(req)
	if err != nil {
		return nil, c.noResponse(address, r, req.URL, err)
	}
	return response, nil
}

// asksForCredentials reports whether the response to a request for path is a denial, or comes from a login page.
func asksForCredentials(response *http.Response, path string) bool {
	isDenial := response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden
	return isDenial || response.Request.URL.Path != path
}

// checkText rejects text that is not valid UTF-8, because JSON encoding would silently replace the invalid bytes.
func checkText(texts ...string) error {
	for _, t := range texts {
		if !utf8.ValidString(t) {
			return &api.Error{Kind: api.InvalidName, Message: strconv.Quote(t[:min(len(t), 64)]) + ": not UTF-8 text"}
		}
	}
	return nil
}

// checkScript is checkText for a script; the error names the line.
func checkScript(text string) error {
	line := 1
	for l := range strings.Lines(text) {
		if err := checkText(l); err != nil {
			return &api.Error{Kind: api.InvalidName, Line: line, Message: fmt.Sprintf("line %d: %v", line, err)}
		}
		line++
	}
	return nil
}

// checkEvent is checkText for every field of an event except its data, which may be any bytes.
func checkEvent(p api.Publish) error {
	for key, value := range p.Context {
		if err := checkText(key, value); err != nil {
			return err
		}
	}
	return checkText(p.Topic, p.Subject, p.Operation, p.Text)
}
