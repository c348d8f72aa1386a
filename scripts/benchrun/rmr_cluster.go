package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"floe/transport/http/client"
)

// requestLimit is the timeout of requests to the HTTP API.
const requestLimit = 60 * time.Second

// prepareRMR builds the test binary of package routing.
func (b *bench) prepareRMR(context.Context) error {
	b.sides[0].name = "floe"
	return nil
}

// launchRMR starts a cluster of n nodes with RMR listeners, and waits until all of them accept changes.
func (b *bench) launchRMR(ctx context.Context, n int) (*fleet, error) {
	return b.launchCluster(ctx, n, readyz, func(node nodeConfig, peers []string) []string {
		return node.floeCommand(b.floePath, append(bootstrapFlags(peers), "--log-level", "warn")...)
	})
}

// api returns a client of the node's HTTP API. The caller must close it.
func (s *server) api() *client.Client {
	return client.New(client.Config{Addresses: []string{s.http}, Timeout: requestLimit})
}

// leader returns the leader and the followers.
func (f *fleet) leader(ctx context.Context) (*server, []*server, error) {
	api := f.servers[0].api()
	defer api.Close()
	status, err := api.Status(ctx)
	if err != nil {
		return nil, nil, err
	}
	for i, s := range f.servers {
		if status.Leader == s.id {
			return s, slices.Concat(f.servers[:i], f.servers[i+1:]), nil
		}
	}
	return nil, nil, fmt.Errorf("no leader: %q", status.Leader)
}

// load loads a route table through the node.
func (s *server) load(ctx context.Context, text string) error {
	api := s.api()
	defer api.Close()
	_, err := api.LoadRoutes(ctx, text, nil)
	return err
}
