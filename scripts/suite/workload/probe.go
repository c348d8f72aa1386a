package workload

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// Probe makes individual changes and reads on behalf of faults and expectations. It is safe for concurrent use.
type Probe struct {
	Log *history.Log

	count   atomic.Int64
	pending sync.WaitGroup
}

const (
	// waitingReads is how many reads wait at a paused node.
	waitingReads = 8
	// busyReaders read until the pause, so that it catches confirmations of leadership in flight.
	busyReaders = 4
)

// Change creates new topics through the nodes in turn until one is acknowledged or ctx is done.
func (p *Probe) Change(ctx context.Context, nodes []Node) (topic string, acknowledged bool) {
	for i := 0; ctx.Err() == nil; sleep(ctx, 20*time.Millisecond) {
		topic, i = p.newTopic(), i+1
		if create(p.Log, "probe", nodes[i%len(nodes)], topic) {
			return topic, true
		}
	}
	return "", false
}

func (p *Probe) newTopic() string { return fmt.Sprintf("probe-%d", p.count.Add(1)) }

// attemptPace is the interval between the attempts of AwaitChange.
const attemptPace = 100 * time.Millisecond

// AwaitChange reports whether the node acknowledges a change before ctx is done. Attempts overlap, so that one that
// hangs does not hide a recovery. Their outcomes are recorded in the background; see Wait.
func (p *Probe) AwaitChange(ctx context.Context, n Node) bool {
	acknowledged := make(chan struct{}, 1)
	for ctx.Err() == nil {
		topic := p.newTopic()
		p.pending.Go(func() {
			if create(p.Log, topic, n, topic) && ctx.Err() == nil {
				select {
				case acknowledged <- struct{}{}:
				default:
				}
			}
		})
		select {
		case <-acknowledged:
			return true
		case <-ctx.Done():
		case <-time.After(attemptPace):
		}
	}
	return len(acknowledged) > 0
}

// Flood creates count topics concurrently through a node. The outcomes are recorded in the background; see Wait.
func (p *Probe) Flood(n Node, count int) {
	for range count {
		topic := p.newTopic()
		p.pending.Go(func() { create(p.Log, topic, n, topic) })
	}
}

// ReadAcross connects to a node and calls isolate. It then creates a topic through one of the others, sends reads of
// that topic on the open connections, and calls resume. The responses are recorded in the background; see Wait.
func (p *Probe) ReadAcross(n Node, others []Node, isolate, resume func() error) error {
	conns := connect(n, waitingReads)
	busy := connect(n, busyReaders)
	for _, conn := range busy {
		p.pending.Go(func() { readUntilClosed(conn, n) })
	}
	time.Sleep(50 * time.Millisecond)
	err := isolate()
	for _, conn := range busy {
		conn.Close()
	}
	ctx, cancel := context.WithTimeout(uncancelled, Patience)
	defer cancel()
	topic, acknowledged := p.Change(ctx, others)
	for i, conn := range conns {
		if !acknowledged {
			conn.Close()
			continue
		}
		read := p.Log.Invoke(fmt.Sprintf("%s-reader-%d", topic, i), n.Name, "exists", topic, nil)
		askTopic(conn, n, topic)
		p.pending.Go(func() {
			defer conn.Close()
			if v, err := readTopic(conn); err != nil {
				read.Fail(err.Error())
			} else {
				read.OK(v)
			}
		})
	}
	return errors.Join(err, resume())
}

// Wait returns once all background requests have ended.
func (p *Probe) Wait() { p.pending.Wait() }

// connect opens up to count connections that the node has already served a request on.
func connect(n Node, count int) (conns []net.Conn) {
	for range count {
		conn, err := net.DialTimeout("tcp", n.HTTP, Patience)
		if err != nil {
			break
		}
		if n.TLS != nil {
			conn = tls.Client(conn, n.TLS)
		}
		askTopic(conn, n, "none")
		if _, err := readTopic(conn); err != nil {
			conn.Close()
			break
		}
		conns = append(conns, conn)
	}
	return conns
}

func readUntilClosed(conn net.Conn, n Node) {
	for {
		askTopic(conn, n, "none")
		if _, err := readTopic(conn); err != nil {
			return
		}
	}
}

// askTopic sends a linearizable read. A write error surfaces in readTopic.
func askTopic(conn net.Conn, n Node, name string) {
	_ = conn.SetDeadline(time.Now().Add(Patience))
	if request, err := n.request(http.MethodGet, "/v1/topics?name="+n.Prefix+name, nil); err == nil {
		_ = request.Write(conn)
	}
}

func readTopic(conn net.Conn) (*history.Value, error) {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var body struct {
		api.Topic
		api.ErrorBody
	}
	switch err := json.NewDecoder(response.Body).Decode(&body); {
	case err != nil:
		return nil, err
	case body.Error == nil:
		return &history.Value{ID: body.ID}, nil
	case body.Error.Kind == api.NoSuchTopic:
		return &history.Value{Absent: true}, nil
	}
	return nil, body.Error
}
