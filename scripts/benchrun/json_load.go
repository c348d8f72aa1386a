package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"floe/topics/subject"
)

const weatherTopic = "weather"

// jsonLoad publishes typed events at full speed on one node. The publisher is a C++ Ice program, with batches of 100.
type jsonLoad struct {
	events, subscribers int
	samples             int  // of 16 bytes each, in a call of history; 0 for report
	asJSON              bool // the subscribers get JSON, or with fromNATS the publisher sends it
	overHTTP            bool // the subscribers are event streams
	fromNATS            bool // the publisher is a NATS client, and the subscribers get Ice's encoding
}

func (l jsonLoad) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return natsCluster{nodes: 1}.with(ctx, b, system{name: "floe"}, []string{weatherTopic}, func(f *natsFleet) (sample, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		var err error
		name := weatherTopic
		switch {
		case kind.name == bridgePeer:
			err = startBridge(ctx, f)
		case l.asJSON:
			err = b.runTool(ctx, b.floePath, "slice", "load", weatherSlice, "--yes", "--addr", f.servers[0].http)
			if !l.fromNATS {
				name = subject.JSONPrefix + name
			}
		}
		if err != nil {
			return nil, err
		}

		sinks := make([]*natsSink, l.subscribers)
		for i := range sinks {
			sinks[i] = new(natsSink)
			if l.overHTTP {
				err = l.follow(ctx, f.servers[0], sinks[i])
			} else {
				err = countMessages(f, name, kind.name == bridgePeer, sinks[i])
			}
			if err != nil {
				return nil, err
			}
		}
		return l.measure(ctx, b, f, sinks)
	})
}

// startBridge adds a nats-server and the bridge to the servers, in that order, so that their CPU time counts.
func startBridge(ctx context.Context, f *natsFleet) error {
	nodes, err := localNodes(f.dir, 2, natsSuite)
	if err != nil {
		return err
	}
	if err := f.startPeer(ctx, nodes[1:]); err != nil {
		return err
	}

	_, port, _ := net.SplitHostPort(nodes[1].nats)
	bridge, err := startServer(nodeConfig{}, []string{weatherPeer, "bridge", f.servers[0].manager, weatherTopic, port})
	if err != nil {
		return err
	}
	f.servers = append(f.servers, bridge)
	_, err = bridge.waitLine(ctx, "ready")
	return err
}

// countMessages subscribes at floe, or behind the bridge. An event that could not be converted is empty, and counts as lost.
func countMessages(f *natsFleet, name string, bridged bool, sink *natsSink) error {
	at := 0
	if bridged {
		at = 1
	}
	conn, err := f.connect(at)
	if err != nil {
		return err
	}

	sub, err := conn.Subscribe(name, func(m *nats.Msg) {
		if len(m.Data) > 0 {
			sink.count.Add(1)
		}
	})
	if err != nil {
		return err
	}
	return errors.Join(sub.SetPendingLimits(-1, -1), conn.FlushTimeout(waitTimeout))
}

// follow counts the events of a stream until ctx is done.
func (l jsonLoad) follow(ctx context.Context, s *server, sink *natsSink) error {
	query, field := "", []byte(`"data":`)
	if l.asJSON {
		query, field = "&args=true", []byte(`"args":`)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.http+"/v1/events?topic="+weatherTopic+query, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}

	lines := bufio.NewScanner(response.Body)
	lines.Buffer(make([]byte, 256<<10), 1<<20)
	lines.Scan() // confirms the subscription
	go func() {
		defer response.Body.Close()
		for lines.Scan() {
			if bytes.Contains(lines.Bytes(), field) {
				sink.count.Add(1)
			}
		}
	}()
	return nil
}

func (l jsonLoad) measure(ctx context.Context, b *bench, f *natsFleet, sinks []*natsSink) (sample, error) {
	runtime.GC() // the previous run must not affect this one
	before, errBefore := f.cpu()
	begin := time.Now()
	var err error
	if l.fromNATS {
		err = l.publishOverNATS(f)
	} else {
		err = b.runTool(ctx, weatherPeer, "publish", f.servers[0].manager, weatherTopic, strconv.Itoa(l.events), strconv.Itoa(l.samples))
	}
	if err != nil {
		return nil, err
	}
	return natsSample(ctx, f, sinks, float64(l.events*l.subscribers), begin, before, errBefore)
}

// encodedReport is a call of report in Ice's encoding.
const encodedReport = "\x34\x00\x00\x00\x01\x01\x02s1\x00\x50\x5c\x18\xa3\x01\x00\x00\x01\x21\x0f::Demo::Reading" +
	"\x00\x00\x00\x00\x00\x80\x34\x40\x00\x00\x00\x00\x00\x00\x49\x40"

func (l jsonLoad) publishOverNATS(f *natsFleet) error {
	conn, err := f.connect(0)
	if err != nil {
		return err
	}

	m := nats.NewMsg(weatherTopic)
	m.Header.Set("Floe-Operation", "report")
	if l.asJSON {
		m.Subject = subject.JSONPrefix + weatherTopic
	} else {
		m.Header.Set("Floe-Encapsulation", "true")
		m.Data = []byte(encodedReport)
	}
	for i := range l.events {
		if l.asJSON {
			m.Data = fmt.Appendf(m.Data[:0], `{"sensorId":"s%d","timeStamp":%d,"reading":{"temperature":%d.25,"humidity":%d}}`,
				i%50, 1_800_000_000_000+i, i%40, i%100)
		}
		if err := conn.PublishMsg(m); err != nil {
			return err
		}
	}
	return errors.Join(conn.FlushTimeout(drainLimit), conn.LastError())
}
