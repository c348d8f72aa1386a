package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"

	"floe/transport/http/api"
)

const (
	changesOpenRate  metric = "without authentication, changes/s"
	changesPlainRate metric = "without the policy, changes/s"
)

var (
	changesAuthTable   = &table{title: "Authenticated changes", metrics: []metric{changesRate, changesOpenRate, keptRate, changesCPU}}
	changesPolicyTable = &table{title: "Changes beside a durable topic", metrics: []metric{changesRate, changesPlainRate, keptRate, changesCPU}}
)

// changesSetting runs a load with a token or a policy, and compares it with a run without that just before it.
type changesSetting struct {
	load    changesLoad
	without metric
}

func (c changesSetting) run(ctx context.Context, b *bench, kind system) (sample, error) {
	plain, err := changesLoad{clients: c.load.clients, follower: c.load.follower}.run(ctx, b, kind)
	if err != nil {
		return nil, err
	}
	s, err := c.load.run(ctx, b, kind)
	if err != nil {
		return nil, err
	}
	s[c.without] = plain[changesRate]
	s[keptRate] = s[changesRate] / plain[changesRate]
	return s, nil
}

// addDurableTopic creates a topic under a durable policy that covers no other.
func addDurableTopic(ctx context.Context, s *server) error {
	c := s.api()
	defer c.Close()
	if _, err := c.Create(ctx, "orders.new"); err != nil {
		return err
	}
	_, err := c.SetPolicy(ctx, api.Policy{Pattern: "orders.>", Durable: true})
	return err
}

// addToken creates a cluster's first token, which turns authentication on.
func (b *bench) addToken(ctx context.Context, address string) (string, error) {
	var stderr strings.Builder
	add := exec.CommandContext(ctx, b.floePath, "token", "add", "bench", "--role", "cluster", "--addr", address)
	add.Stderr = &stderr
	token, err := add.Output()
	if err != nil {
		return "", fmt.Errorf("floe token add: %w: %s", err, &stderr)
	}
	return strings.TrimSpace(string(token)), nil
}
