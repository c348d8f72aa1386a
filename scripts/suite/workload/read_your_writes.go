package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// OwnWriter tests read-your-writes. It creates and destroys private topics, and after each change makes a stale read on
// a random node. The read passes the change's index in Floe-Index, so it must see the change.
type OwnWriter struct {
	Log   *history.Log
	Nodes []Node
	Seed  uint64
}

// Run runs the clients until ctx is done, and waits for the operations in flight.
func (w *OwnWriter) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for i, n := range w.Nodes {
		c := &ownClient{log: w.Log, nodes: w.Nodes, node: n, process: "own-" + n.Name, random: stream(w.Seed, 8000+i),
			http: &http.Client{Timeout: Patience, Transport: &http.Transport{TLSClientConfig: n.TLS}}}
		all.Go(func() {
			pace(ctx, witnessPace, c.step)
			c.http.CloseIdleConnections()
		})
	}
}

// ownClient is a client that writes through one node and reads from any node.
type ownClient struct {
	log     *history.Log
	nodes   []Node
	node    Node
	process string
	random  *rand.Rand
	http    *http.Client
	count   int
}

// step creates and destroys a topic, and reads it back after each change.
func (c *ownClient) step() {
	c.count++
	name := fmt.Sprintf("%s-%d", c.process, c.count)
	var made api.Topic
	topic := c.node.Prefix + name
	index, err := c.change(http.MethodPost, "", "create", name, fmt.Sprintf(`{"name":%q}`, topic), &made)
	if err != nil {
		return
	}
	c.readBack(name, index)
	if index, err = c.change(http.MethodDelete, "?name="+url.QueryEscape(topic), "destroy", name, "", nil); err == nil {
		c.readBack(name, index)
	}
}

// change makes a change and returns the index from the response.
func (c *ownClient) change(method, query, function, name, body string, made *api.Topic) (uint64, error) {
	p := c.log.Invoke(c.process, c.node.Name, function, name, nil)
	response, index, err := c.do(c.node, method, query, body, 0)
	v := &history.Value{Index: index}
	if err == nil && made != nil {
		err = json.Unmarshal(response, made)
		v.ID = made.ID
	}
	if !recordOutcome(p, function, v, err) {
		return 0, errors.Join(err, errNotMade)
	}
	return index, nil
}

// errNotMade means that a change failed or has an unknown outcome.
var errNotMade = errors.New("change not acknowledged")

// readBack reads a topic from a random node's local replica, at index or later.
func (c *ownClient) readBack(name string, index uint64) {
	n := c.nodes[c.random.IntN(len(c.nodes))]
	p := c.log.Invoke(c.process, n.Name, "after", name, &history.Value{Index: index})
	body, at, err := c.do(n, http.MethodGet, "?stale=1&name="+url.QueryEscape(n.Prefix+name), "", index)
	var t api.Topic
	switch {
	case kindOf(err) == api.NoSuchTopic:
		p.OK(&history.Value{Absent: true, Index: at})
	case err != nil:
		p.Fail(err.Error())
	case json.Unmarshal(body, &t) != nil:
		p.Fail("the response is not a topic")
	default:
		p.OK(&history.Value{ID: t.ID, Index: at})
	}
}

// do sends a request to /v1/topics, with Floe-Index unless index is 0. It returns the response's body and index.
func (c *ownClient) do(n Node, method, query, body string, index uint64) ([]byte, uint64, error) {
	request, err := n.request(method, "/v1/topics"+query, strings.NewReader(body))
	if err != nil {
		return nil, 0, err
	}
	if index > 0 {
		request.Header.Set("Floe-Index", strconv.FormatUint(index, 10))
	}
	request.Header.Set("Floe-Timeout", strconv.FormatInt(Patience.Milliseconds(), 10))
	request.GetBody = nil // keep net/http from retrying the request
	response, err := c.http.Do(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, 0, &api.Error{Kind: api.Unreachable, Message: err.Error()}
	}
	if err != nil {
		return nil, 0, err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	if err != nil {
		return nil, 0, err
	}
	at, _ := strconv.ParseUint(response.Header.Get("Floe-Index"), 10, 64) // the check treats 0 as a missing header
	if response.StatusCode == http.StatusOK {
		return b, at, nil
	}
	var e api.ErrorBody
	if json.Unmarshal(b, &e) == nil && e.Error != nil {
		return nil, at, e.Error
	}
	return nil, at, errors.New(response.Status)
}
