package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

const changesOpenRate metric = "without authentication, changes/s"

var changesAuthTable = &table{title: "Authenticated changes", metrics: []metric{changesRate, changesOpenRate, keptRate, changesCPU}}

// changesAuth runs a load with a token, and compares it with a run without authentication just before it.
type changesAuth struct{ load changesLoad }

func (a changesAuth) run(ctx context.Context, b *bench, kind system) (sample, error) {
	open, err := a.load.run(ctx, b, kind)
	if err != nil {
		return nil, err
	}
	a.load.token = true
	s, err := a.load.run(ctx, b, kind)
	if err != nil {
		return nil, err
	}
	s[changesOpenRate] = open[changesRate]
	s[keptRate] = s[changesRate] / open[changesRate]
	return s, nil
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
