package workload

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// reader reads over one HTTP connection at a time. It numbers the connections, so that the checks can treat the
// responses on each as a session.
type reader struct {
	node    Node
	http    *http.Client
	session atomic.Uint64
	lists   quota
}

func newReader(n Node) *reader {
	r := &reader{node: n}
	dialer := &net.Dialer{}
	transport := &http.Transport{MaxConnsPerHost: 1, TLSClientConfig: n.TLS,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			r.session.Add(1)
			return dialer.DialContext(ctx, network, address)
		}}
	r.http = &http.Client{Transport: transport, Timeout: Patience}
	return r
}

func (r *reader) close() { r.http.CloseIdleConnections() }

// readResult is a response's body and the headers that describe the replica.
type readResult struct {
	body            []byte
	index, version  uint64
	described       bool // set if Floe-Age is present and Floe-Node names the right node
	begun, finished uint64
}

func (r *reader) get(path string) (readResult, error) {
	a := readResult{begun: r.session.Load()}
	request, err := r.node.request(http.MethodGet, path, nil)
	if err != nil {
		return a, err
	}
	response, err := r.http.Do(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	a.finished = r.session.Load()
	if a.body, err = io.ReadAll(io.LimitReader(response.Body, 16<<20)); err != nil {
		return a, err
	}
	if response.StatusCode != http.StatusOK {
		var e api.ErrorBody
		if json.Unmarshal(a.body, &e) == nil && e.Error != nil {
			return a, e.Error
		}
		return a, errors.New(response.Status)
	}
	a.index, _ = strconv.ParseUint(response.Header.Get("Floe-Index"), 10, 64) // the check treats 0 as a missing header
	a.version, _ = strconv.ParseUint(response.Header.Get("Floe-Routes-Version"), 10, 64)
	a.described = response.Header.Get("Floe-Age") != "" && response.Header.Get("Floe-Node") == r.node.Name
	return a, nil
}

// routes reads the route table and the MEID map. If stale is set, it reads the node's local replica.
func (r *reader) routes(log *history.Log, process string, sinks check.Sinks, stale bool) (*history.Value, bool) {
	function, path := "routes", "/v1/routes"
	if stale {
		function, path = "stale", "/v1/routes?stale=1"
	}
	p := log.Invoke(process, r.node.Name, function, "routes", nil)
	a, err := r.get(path)
	if err == nil && stale && !a.described {
		err = errors.New("the response lacks Floe-Age or the right Floe-Node")
	}
	if err != nil {
		p.Fail(err.Error())
		return nil, false
	}
	lines, owners := check.TableLines(string(a.body))
	v := &history.Value{Index: a.index, Version: a.version, Text: check.HashRoutes(lines, owners),
		Session: r.sessionOf(a)}
	v.Table, v.Mixed = sinks.ReadTable(lines)
	p.OK(v)
	return v, true
}

// topics lists the topics in the node's local replica.
func (r *reader) topics(log *history.Log, process string) {
	p := log.Invoke(process, r.node.Name, "stale", "topics", nil)
	a, err := r.get("/v1/topics?stale=1")
	var all []api.Topic
	if err == nil {
		err = json.Unmarshal(a.body, &all)
	}
	if err != nil {
		p.Fail(err.Error())
		return
	}
	r.lists.spend(len(all), staleListCost)
	p.OK(&history.Value{Index: a.index, Text: check.HashTopics(topicIDs(all, r.node.Prefix)), Session: r.sessionOf(a)})
}

// sessionOf returns the number of the connection on which a response arrived, or 0 if that is uncertain.
func (r *reader) sessionOf(a readResult) uint64 {
	if a.begun == a.finished || a.begun+1 == a.finished { // in the second case, this request opened the connection
		return a.finished
	}
	return 0
}

// StaleReader continually reads every node's local replica.
type StaleReader struct {
	Log   *history.Log
	Nodes []Node
	Sinks check.Sinks
	// SkipRoutes is set if the route table is not the run's own, and so may be large.
	SkipRoutes bool
}

// stalePace is how often each node's local replica is read.
const stalePace = 200 * time.Millisecond

// Run reads until ctx is done.
func (s *StaleReader) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, n := range s.Nodes {
		all.Go(func() { s.follow(ctx, n) })
	}
}

// follow reads topics and routes in turn until ctx is done.
func (s *StaleReader) follow(ctx context.Context, n Node) {
	r, count := newReader(n), 0
	defer r.close()
	process := "stale-" + n.Name
	pace(ctx, stalePace, func() {
		count++
		if count%2 == 0 && r.lists.available() {
			r.topics(s.Log, process)
			return
		}
		if !s.SkipRoutes {
			r.routes(s.Log, process, s.Sinks, true)
		}
	})
}

// quota spaces out reads of all topics as the topics grow in number. Without it the size of a history, and the time to
// check it, would grow with the square of a run's length.
type quota struct{ next atomic.Int64 }

// The delay that each listed topic adds. A linearizable list is recorded in full, a stale one only as a checksum.
const (
	listCost      = 2 * time.Millisecond
	staleListCost = 250 * time.Microsecond
)

func (q *quota) available() bool { return time.Now().UnixNano() >= q.next.Load() }

func (q *quota) spend(topics int, each time.Duration) {
	q.next.Store(time.Now().Add(time.Duration(topics) * each).UnixNano())
}
