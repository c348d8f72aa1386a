// Package client is the Go client of floe's HTTP API. Start with [New] and [Config].
//
// Most programs need only these methods. The others serve the floe command's administrative tasks.
//
//   - [Client.Publish] publishes one event, and [Client.NewPublisher] publishes many in few requests.
//   - [Client.Subscribe] receives the events of topics, and [Client.SubscribeTo] also takes patterns.
//   - [Client.Create] and [Client.Link] add a topic or a link, and [Client.Apply] runs a script of such changes.
//   - [Client.Topics] lists the topics, and [Client.Watch] reports each change to the configuration.
//   - [Client.Close] closes idle connections.
//
// Failover has one rule: the client tries the next address when a node fails or has had its share of the time, keeps
// waiting for the earlier nodes, and takes the first response. A share is [DefaultTimeout], or the call's timeout if
// that is shorter, divided by the number of addresses. A proxy's 502, 503 or 504 counts as a broken connection.
//
// A change, an event, an upload or a backup sends a health check in that way, and then goes to the node that responded.
// So a dead node is reported as unreachable rather than as an unknown outcome. An event needs no check if it follows another's
// response within a round trip. Events go to a draining node last, but
// wait for a silent one in its place only once in 30 s. After a failure, a subscription, a watch or a publisher repeats the
// rule until the timeout has passed. Later calls start at the address after an unresponsive node, so keep one client for
// all calls.
//
// Use errors.As to get the *[api.Error] from an error, and act on its Kind. An error of kind [api.Unreachable] also
// wraps the *net.OpError that caused it, if there is one.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"floe/transport/http/api"
	"floe/transport/resolve"
)

const (
	// DefaultTimeout is the timeout of a call if Config.Timeout is 0.
	DefaultTimeout = 5 * time.Second
	// answerLimit and lineLimit are the maximum sizes in bytes of a response and of one line of a stream.
	answerLimit = 256 << 20
	lineLimit   = 64 << 20
	// idleConnections is how many connections to a node are kept for later calls. Each concurrent call beyond that
	// closes its connection, whose local port then stays in use for a minute.
	idleConnections = 128
)

// Config configures a [Client].
type Config struct {
	// Addresses lists the HTTP listeners of one or more nodes, as host:port, http://host:port or https://host:port.
	// Always give the port: unlike the command line, which assumes 7480, the client assumes 80, or 443 with TLS.
	Addresses []string
	// TLS configures HTTPS and makes it the default for addresses without a scheme. If it is nil, the default is HTTP,
	// and https:// addresses are verified with the system's root CAs.
	TLS *tls.Config
	// Token, if not empty, is sent as a bearer token. Before it goes to an address in plaintext, one request without it
	// checks that the address does not expect TLS. The check is repeated after the address was unreachable.
	Token string
	// Timeout limits each call, including failover. If it is 0, DefaultTimeout is used.
	Timeout time.Duration
	// Stale makes reads use the responding node's local replica, which works without quorum.
	Stale bool
	// OnStale, if not nil, is called for each stale response with a description of the replica that served it.
	OnStale func(Copy)
	// OnDiscard, if not nil, is called when the removal of a topic, link or subscriber has discarded queued events.
	OnDiscard func(api.Discarded)
	// OnWarning, if not nil, is called with the warning of a removal; see [api.Removed].
	OnWarning func(string)
	// OnBehind, if not nil, is called after a change that took access away, if some nodes have not applied it yet.
	OnBehind func(nodes []string)
	// Sending, if not nil, wraps each uploaded route file or backup, for example to show progress. size is in bytes.
	Sending func(body io.Reader, size int64) io.Reader
	// SaveUndo, if not nil, is called before a change that removes or replaces what a revert cannot restore. It gets a
	// file for [Client.ApplyFiles] that undoes the change. If it fails, nothing is changed.
	SaveUndo func(file []byte) error
	// Receiving, if not nil, wraps each backup that is downloaded. size is in bytes, or negative if it is unknown.
	Receiving func(body io.Reader, size int64) io.Reader
}

// Copy describes the local replica that served a stale read.
type Copy struct {
	Node  string
	Index uint64
	// Age is the time since the node last heard from the leader, or negative if it never has.
	Age time.Duration
}

// Client calls the API. It is safe for concurrent use.
type Client struct {
	config                 Config
	http                   *http.Client
	answerLimit, lineLimit int
	plan                   *api.Plan     // if set, changes are only planned; see Plan
	scope                  string        // if set, it limits changes; see Within
	first                  *atomic.Int64 // index of the address at which calls start; shared with the copies that Plan makes
	// stayUntil is the time until which events may go to a draining node first, or nil. It is shared like first.
	stayUntil *atomic.Pointer[time.Time]
	plaintext *plaintextHosts           // shared like first
	live      *atomic.Pointer[liveNode] // holds nil unless the last event was accepted; shared like first
}

// New returns a client. Call Close to release its connections.
func New(config Config) *Client {
	if config.Timeout <= 0 {
		config.Timeout = DefaultTimeout
	}
	transport := &http.Transport{
		DialContext:         (&resolve.Dialer{}).DialContext,
		MaxIdleConnsPerHost: idleConnections,
		IdleConnTimeout:     30 * time.Second,
		TLSClientConfig:     config.TLS,
	}
	c := &Client{config: config, answerLimit: answerLimit, lineLimit: lineLimit,
		first: new(atomic.Int64), stayUntil: new(atomic.Pointer[time.Time]), plaintext: new(plaintextHosts),
		live: new(atomic.Pointer[liveNode])}
	c.http = &http.Client{Transport: transport, CheckRedirect: c.checkRedirect}
	return c
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// request is one call of the API.
type request struct {
	method, path string
	query        url.Values
	header       http.Header // may be nil
	body         any         // may be nil; a string or an upload is sent unchanged, anything else as JSON
	change       bool
	undo         string // the value of undoHeader, if any
	// avoid, if not nil, recognizes the response of a node that is used only after the others have had their turn.
	avoid func(http.Header) bool
}

func (r request) publishes() bool {
	return r.method == http.MethodPost && strings.HasPrefix(r.path, "/v1/events")
}

// call sends r, with failover, and decodes the response into out.
func (c *Client) call(ctx context.Context, r request, out any) error {
	if c.plan != nil && r.change {
		return c.requestPlan(ctx, r)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	r.avoid = c.avoided(r)
	if !r.change && sizeOf(r.body) == 0 {
		return c.readFirst(ctx, r, out)
	}
	return c.sendToLiveNode(ctx, r, func(address string, r request) error { return c.sendChange(ctx, address, r, out) })
}

var errAvoided = errors.New("the node is draining, or in no cluster")

// stayTime is how long events stay at a draining node after they have waited in vain for a silent one.
const stayTime = 30 * time.Second

// avoided returns the value for request.avoid. A node that is in no cluster still describes the one that it last knew, and
// a draining node still takes events. Both serve only if no other node does.
func (c *Client) avoided(r request) func(http.Header) bool {
	local := c.config.Stale || r.path == "/v1/status" || r.path == "/v1/members"
	switch {
	case len(c.config.Addresses) == 1:
		return nil
	case r.publishes():
		if until := c.stayUntil.Load(); until != nil && time.Now().Before(*until) {
			return nil
		}
		return isDraining
	case local && !r.change:
		return func(h http.Header) bool { return h.Get("Floe-Member") == "false" }
	}
	return nil
}

func (c *Client) send(ctx context.Context, address string, r request, out any) error {
	response, err := c.fetch(ctx, address, r)
	if err != nil {
		return err
	}
	return c.decode(address, response, out)
}

// reply is a complete response with a status of 2xx.
type reply struct {
	header http.Header
	body   []byte
}

// fetch sends a request and reads the response.
func (c *Client) fetch(ctx context.Context, address string, r request) (reply, error) {
	response, err := c.start(ctx, address, r)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, int64(c.answerLimit)+1))
	if err != nil {
		c.skipIfSilent(address, err)
		return reply{}, transportError(address, r, err)
	}
	if len(body) > c.answerLimit {
		return reply{}, errorf(api.TooLarge, "%s: the response is over the limit of %d bytes", address, c.answerLimit)
	}
	return reply{response.Header, body}, nil
}

// decode reports the headers of a response, and stores its body in out, which may be nil or a *[]byte.
func (c *Client) decode(address string, response reply, out any) error {
	c.report(response.header)
	if out == nil {
		return nil
	}
	if text, ok := out.(*[]byte); ok {
		*text = response.body
		return nil
	}
	if err := json.Unmarshal(response.body, out); err != nil {
		return errorf(api.Internal, "%s: cannot decode the response: %v", address, err)
	}
	return nil
}

// start sends a request and returns the response if its status is 2xx.
func (c *Client) start(ctx context.Context, address string, r request) (*http.Response, error) {
	req, err := c.build(ctx, address, r)
	if err != nil {
		return nil, err
	}
	if err := c.addToken(address, r, req); err != nil {
		return nil, err
	}

	response, err := c.exchange(address, r, req)
	if errors.Is(err, errNoResponse) { // the node may return with TLS
		c.plaintext.forget(req.URL.Host)
	}
	return response, err
}

// exchange sends req, which was built from r, and returns the response if its status is 2xx.
func (c *Client) exchange(address string, r request, req *http.Request) (*http.Response, error) {
	setTimeoutHeader(req)
	response, err := c.http.Do(req)
	if err != nil {
		return nil, c.noResponse(address, r, req.URL, err)
	}
	if response.StatusCode/100 != 2 {
		defer response.Body.Close()
		if response.StatusCode == http.StatusPreconditionRequired && response.Header.Get(undoHeader) != "" {
			return nil, c.readUndo(address, response)
		}
		return nil, responseError(address, r, response)
	}
	if r.avoid != nil && !r.change && r.avoid(response.Header) { // a change has taken effect
		defer response.Body.Close()
		_, _ = io.CopyN(io.Discard, response.Body, 4096) // a connection is reused only after its response is read
		return nil, &api.Error{Kind: api.NotReady, Message: address + ": " + errAvoided.Error(), Cause: errAvoided}
	}
	return response, nil
}

// noResponse returns the error for a request to u that got no response, and skips the address if it was silent.
func (c *Client) noResponse(address string, r request, u *url.URL, err error) error {
	if refusal, ok := errors.AsType[*api.Error](err); ok { // of checkRedirect
		return refusal
	}
	if !r.change && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		why := "it closed the connection without an answer"
		if u.Scheme == "https" {
			why = noTLS
		}
		return unreachable(address, why+"; "+wrongPortHint)
	}
	c.skipIfSilent(address, err)
	return transportError(address, r, err)
}

// build returns the HTTP request for r, without the token.
func (c *Client) build(ctx context.Context, address string, r request) (*http.Request, error) {
	query := r.query
	if c.config.Stale && !r.change && r.path != "/healthz" {
		query = url.Values{"stale": {"1"}}
		for k, v := range r.query {
			query[k] = v
		}
	}
	scheme, host := SplitAddress(address)
	if scheme == "" && c.config.TLS != nil {
		scheme = "https"
	}
	u := url.URL{Scheme: cmp.Or(scheme, "http"), Host: strings.TrimRight(host, "/"), Path: r.path, RawQuery: query.Encode()}
	body, kind, err := encode(r.body)
	if err != nil {
		return nil, err
	}
	size := sizeOf(r.body)
	if size > 0 && c.config.Sending != nil {
		body = c.config.Sending(body, size)
	}
	req, err := http.NewRequestWithContext(ctx, r.method, u.String(), body)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, r.header)
	if r.undo != "" {
		req.Header.Set(undoHeader, r.undo)
	}
	if c.scope != "" && r.change {
		req.Header.Set("Floe-Scope", c.scope)
	}
	if size > 0 {
		req.ContentLength = size
	}
	if body != nil {
		req.Header.Set("Content-Type", kind)
		req.GetBody = nil // keeps net/http from resending the request
	}
	return req, nil
}

// setTimeoutHeader tells the node how much of the request's time is left.
func setTimeoutHeader(req *http.Request) {
	if deadline, ok := req.Context().Deadline(); ok {
		req.Header.Set("Floe-Timeout",
			strconv.FormatInt(max(1, min(time.Until(deadline), api.LongestTimeout).Milliseconds()), 10))
	}
}

// SplitAddress splits an address into scheme and host. scheme is empty if the address has none.
func SplitAddress(address string) (scheme, host string) {
	if before, after, found := strings.Cut(address, "://"); found {
		return before, after
	}
	return "", address
}

// sizeOf returns the size in bytes of a text or upload body, and 0 for other bodies.
func sizeOf(body any) int64 {
	switch b := body.(type) {
	case string:
		return int64(len(b))
	case upload:
		return b.size
	}
	return 0
}

// encode returns a request body and its content type, or nil if there is no body.
func encode(body any) (io.Reader, string, error) {
	switch b := body.(type) {
	case nil:
		return nil, "", nil
	case string:
		return strings.NewReader(b), "text/plain", nil
	case upload:
		return b.open(), "application/octet-stream", nil
	}
	b, err := json.Marshal(body)
	return bytes.NewReader(b), "application/json", err
}

// report calls Config.OnBehind and Config.OnStale for the headers of the response that a call uses.
func (c *Client) report(h http.Header) {
	if nodes := h.Get("Floe-Behind"); nodes != "" && c.config.OnBehind != nil {
		c.config.OnBehind(strings.Split(nodes, ","))
	}
	if c.config.OnStale == nil || h.Get("Floe-Node") == "" {
		return
	}
	index, _ := strconv.ParseUint(h.Get("Floe-Index"), 10, 64) // 0 if malformed
	age, _ := strconv.ParseFloat(h.Get("Floe-Age"), 64)
	c.config.OnStale(Copy{Node: h.Get("Floe-Node"), Index: index, Age: time.Duration(age * float64(time.Second))})
}
