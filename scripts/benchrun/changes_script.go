package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

var changesScriptTable = &table{title: "Scripts for floe admin", metrics: []metric{changesRate, changesCPU}}

// changesScript starts a cluster, and runs a script of that many create lines with floe admin.
type changesScript int

func (lines changesScript) run(ctx context.Context, b *bench, _ system) (s sample, err error) {
	f, err := changesLoad{}.launch(ctx, b, false)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.discard()) }()
	var script strings.Builder
	for i := range lines {
		fmt.Fprintf(&script, "create bench-%08d\n", i)
	}
	admin := exec.CommandContext(ctx, b.floePath, "admin", "--addr", f.servers[0].http)
	admin.Stdin = strings.NewReader(script.String())
	before, errBefore := cpuTime(f.pids())
	start := time.Now()
	if out, err := admin.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("floe admin: %w: %.500s", err, out)
	}
	took := time.Since(start)
	after, errAfter := cpuTime(f.pids())
	listed, err := exec.CommandContext(ctx, b.floePath, "topics", "--addr", f.servers[1].http).Output()
	if got := strings.Count(string(listed), "\n"); err == nil && got != int(lines) {
		err = fmt.Errorf("%d topics after a script of %d lines", got, lines)
	}
	n := float64(lines)
	s = sample{changesRate: n / took.Seconds(), changesCPU: float64((after - before).Microseconds()) / n}
	return s, errors.Join(err, errBefore, errAfter)
}
