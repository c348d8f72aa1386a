package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// stateName is floe's topic, and JetStream's bucket.
const stateName = "state"

// latestServer is what differs between floe and JetStream's key-value store.
type latestServer struct {
	publisherNode int
	// message returns the message that sets a key.
	message func(key string, value []byte) *nats.Msg
	// bind prepares a connection, and returns the function that starts to watch all keys on it.
	bind func(*nats.Conn) (watch func(*watcher) error, err error)
}

// declareLatestTopic gives the topic the policy --latest.
func declareLatestTopic(ctx context.Context, b *bench, f *natsFleet) (latestServer, error) {
	set := exec.CommandContext(ctx, b.floePath, "policy", "set", stateName, "--latest", "--addr", f.servers[0].http)
	if out, err := set.CombinedOutput(); err != nil {
		return latestServer{}, fmt.Errorf("set the policy: %w: %s", err, out)
	}

	return latestServer{
		message: func(key string, value []byte) *nats.Msg {
			return &nats.Msg{Subject: stateName, Header: nats.Header{"floe.key": {key}}, Data: value}
		},
		bind: func(conn *nats.Conn) (func(*watcher) error, error) {
			return func(w *watcher) error { return watchTopic(conn, w) }, nil
		},
	}, nil
}

// watchTopic lifts the client's queue limit, so that only a server can skip a value.
func watchTopic(conn *nats.Conn, w *watcher) error {
	sub, err := conn.Subscribe(stateName, func(m *nats.Msg) { w.receive(m.Data) })
	if err != nil {
		return err
	}
	return errors.Join(sub.SetPendingLimits(-1, -1), conn.FlushTimeout(waitTimeout))
}

// declareBucket creates a bucket with a replica on each node. The publisher is at its leader, which saves it a hop.
func declareBucket(ctx context.Context, f *natsFleet) (latestServer, error) {
	js, err := f.connectJetStream(0)
	if err != nil {
		return latestServer{}, err
	}

	var leader string
	err = await(ctx, f.servers[0].child, func(ctx context.Context, _ string) (err error) { // the cluster first elects a leader
		leader, err = createBucket(ctx, js, f.nodes)
		return err
	}, "")
	if err != nil {
		return latestServer{}, err
	}

	return latestServer{
		publisherNode: slices.IndexFunc(f.servers, func(s *server) bool { return s.id == leader }),
		// The client has no asynchronous Put. This is the message that its Put sends.
		message: func(key string, value []byte) *nats.Msg {
			return &nats.Msg{Subject: "$KV." + stateName + "." + key, Data: value}
		},
		bind: func(conn *nats.Conn) (func(*watcher) error, error) { return bindBucket(ctx, conn) },
	}, nil
}

// createBucket returns the name of the bucket's leader. It fails until all replicas are current.
func createBucket(ctx context.Context, js jetstream.JetStream, replicas int) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	config := jetstream.KeyValueConfig{Bucket: stateName, Storage: jetstream.FileStorage, Replicas: replicas}
	if _, err := js.CreateKeyValue(ctx, config); err != nil {
		return "", err
	}
	stream, err := js.Stream(ctx, "KV_"+stateName)
	if err != nil {
		return "", err
	}

	cluster := stream.CachedInfo().Cluster
	behind := slices.ContainsFunc(cluster.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current })
	if cluster.Leader == "" || behind {
		return "", errors.New("the bucket has no leader, or a replica is behind")
	}
	return cluster.Leader, nil
}

// bindBucket implements latestServer.bind. The watch ends with ctx.
func bindBucket(ctx context.Context, conn *nats.Conn) (func(*watcher) error, error) {
	js, err := jetstream.New(conn)
	if err != nil {
		return nil, err
	}
	bucket, err := js.KeyValue(ctx, stateName)
	if err != nil {
		return nil, err
	}

	return func(w *watcher) error {
		watch, err := bucket.WatchAll(ctx)
		if err != nil {
			return err
		}

		go func() {
			for entry := range watch.Updates() {
				if entry != nil { // nil marks the end of the first values
					w.receive(entry.Value())
				}
			}
		}()
		return nil
	}, nil
}
