package workload

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// Probe makes individual changes and reads on behalf of scripted faults. It is not safe for concurrent use.
type Probe struct {
	Log *history.Log

	count   int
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
	for ; ctx.Err() == nil; sleep(ctx, 20*time.Millisecond) {
		p.count++
		topic = fmt.Sprintf("probe-%d", p.count)
		if create(p.Log, "probe", nodes[p.count%len(nodes)], topic) {
			return topic, true
		}
	}
	return "", false
}

// Flood creates count topics concurrently through a node. The outcomes are recorded in the background; see Wait.
func (p *Probe) Flood(n Node, count int) {
	for range count {
		p.count++
		topic := fmt.Sprintf("probe-%d", p.count)
		p.pending.Go(func() { create(p.Log, topic, n, topic) })
	}
}

// ReadAcross connects to a node and calls isolate. It then creates a topic through one of the others, sends reads of
// that topic on the open connections, and calls resume. The responses are recorded in the background; see Wait.
func (p *Probe) ReadAcross(n Node, others []Node, isolate, resume func() error) error {
	conns := connect(n, waitingReads)
	busy := connect(n, busyReaders)
	for _, conn := range busy {
		p.pending.Go(func() { readUntilClosed(conn) })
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
		askTopic(conn, topic)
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
		askTopic(conn, "none")
		if _, err := readTopic(conn); err != nil {
			conn.Close()
			break
		}
		conns = append(conns, conn)
	}
	return conns
}

func readUntilClosed(conn net.Conn) {
	for {
		askTopic(conn, "none")
		if _, err := readTopic(conn); err != nil {
			return
		}
	}
}

// askTopic sends a linearizable read. A write error surfaces in readTopic.
func askTopic(conn net.Conn, name string) {
	_ = conn.SetDeadline(time.Now().Add(Patience))
	fmt.Fprintf(conn, "GET /v1/topics?name=%s HTTP/1.1\r\nHost: %s\r\n\r\n", name, conn.RemoteAddr())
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
