package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/nats-io/nats.go"

	"floe/topics/subject"
)

const weatherTopic = "weather"

// jsonLoad publishes typed events at full speed on one node. The publisher is a C++ Ice program, with batches of 100.
type jsonLoad struct {
	events, subscribers int
	operation           string // of Weather.ice
	asJSON              bool   // the subscribers get JSON, or with fromNATS the publisher sends it
	overHTTP            bool   // the subscribers are event streams
	fromNATS            bool   // the publisher is a NATS client, and the subscribers get Ice's encoding
	toIce               bool   // with fromNATS, the one subscriber is an Ice program
	toCommand           bool   // the one subscriber is floe sub --args --json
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

		switch {
		case l.toIce:
			return l.measureIceSubscriber(ctx, f)
		case l.toCommand:
			return l.measureCommand(ctx, b, f)
		}

		sinks := make([]*natsSink, l.subscribers)
		for i := range sinks {
			sinks[i] = new(natsSink)
			switch {
			case l.overHTTP && l.asJSON:
				err = countLines(ctx, f.servers[0], "args=true&topic="+weatherTopic, "args", sinks[i])
			case l.overHTTP:
				err = countLines(ctx, f.servers[0], "topic="+weatherTopic, "data", sinks[i])
			default:
				err = countMessages(f, name, kind.name == bridgePeer, sinks[i])
			}
			if err != nil {
				return nil, err
			}
		}
		return measureDeliveries(ctx, f, sinks, l.events*l.subscribers, func() error { return l.publish(ctx, b, f) })
	})
}

func (l jsonLoad) publish(ctx context.Context, b *bench, f *natsFleet) error {
	if l.fromNATS {
		return l.publishOverNATS(f)
	}
	return b.runTool(ctx, weatherPeer, "publish", f.servers[0].manager, weatherTopic, strconv.Itoa(l.events), l.operation)
}

// measureIceSubscriber fails unless all events arrive.
func (l jsonLoad) measureIceSubscriber(ctx context.Context, f *natsFleet) (s sample, err error) {
	subscribers, err := subscribe(ctx, f.servers[0], weatherTopic, "oneway", 1, "--any")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, subscribers.close()) }()

	sink := new(natsSink)
	return measureDeliveries(ctx, f, []*natsSink{sink}, l.events, func() error {
		if err := l.publishOverNATS(f); err != nil {
			return err
		}
		if err := (siteSubscriber{subscribers[0]}).awaitEvents(ctx, l.events, drainLimit); err != nil {
			return err
		}
		sink.count.Store(int64(l.events))
		return nil
	})
}

// measureCommand lets floe sub write the events to a file. A line without args counts as lost.
func (l jsonLoad) measureCommand(ctx context.Context, b *bench, f *natsFleet) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, drainLimit)
	defer cancel()
	out, err := os.Create(filepath.Join(f.dir, "events"))
	if err != nil {
		return nil, err
	}
	defer out.Close()

	cmd := exec.CommandContext(ctx, b.floePath, "sub", weatherTopic, "--args", "--json", "--count", strconv.Itoa(l.events),
		"--addr", f.servers[0].http)
	cmd.Stdout = out
	before, err := f.cpu()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	seconds, err := publishAndWait(ctx, f, cmd, weatherTopic, func() error { return l.publish(ctx, b, f) })
	if err != nil {
		return nil, err
	}

	after, errCPU := f.cpu()
	written, errRead := os.ReadFile(out.Name())
	lines := float64(bytes.Count(written, []byte(`"args":`)))
	node, command := (after - before).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	return sample{delivered: lines / seconds, cpuEvent: node * 1e6 / lines, commandCPU: command / node,
		loss: 100 * (1 - lines/float64(l.events))}, errors.Join(errCPU, errRead)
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
