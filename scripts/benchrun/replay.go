package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	replayed   metric = "replayed/s"
	recorded   metric = "recorded/s"
	replayPeak metric = "pub peak MB"
	recordPeak metric = "sub peak MB"
)

var replayTable = &table{title: "Record and replay", metrics: []metric{replayed, recorded, replayPeak, recordPeak}}

func replayRows(seconds float64) []row {
	const goal = 50_000
	return []row{{
		name: "record and replay, 256 B", table: replayTable, short: true, floeOnly: true,
		targets: []target{{metric: replayed, atLeast: true, limit: goal}, {metric: recorded, atLeast: true, limit: goal}},
		runner:  replayLoad(min(seconds, 5) * goal),
	}}
}

// replayLoad replays that many events to floe sub --json. The output of that command is read only afterwards, so that
// each command is measured alone with the node.
type replayLoad int

func (events replayLoad) run(ctx context.Context, b *bench, kind system) (s sample, err error) {
	f, err := b.launch(ctx, kind, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.discard()) }()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	addr, path := "--addr="+f.servers[0].http, filepath.Join(f.dir, "run.jsonl")
	if err := errors.Join(events.write(path), b.runTool(ctx, b.floePath, "create", "plant.a", addr)); err != nil {
		return nil, err
	}
	sub := exec.CommandContext(ctx, b.floePath, "sub", "--json", "--match", "plant.>", addr)
	out, err := sub.StdoutPipe()
	if err != nil {
		return nil, err
	}
	sub.Stderr = sub.Stdout
	if err := sub.Start(); err != nil {
		return nil, err
	}
	defer func() { cancel(); sub.Wait() }()
	lines := bufio.NewScanner(out)
	if lines.Buffer(make([]byte, 1<<20), 0); !lines.Scan() || !strings.HasPrefix(lines.Text(), "subscribed") {
		return nil, fmt.Errorf("floe sub: %s", lines.Text())
	}

	s, start := sample{}, time.Now()
	if s[replayPeak], err = peakOfRun(ctx, b.floePath, "pub", "--replay", path, "--speed", "max", addr); err != nil {
		return nil, err
	}
	s[replayed], start = float64(events)/time.Since(start).Seconds(), time.Now()
	for i := range events {
		if !lines.Scan() || !bytes.Contains(lines.Bytes(), fmt.Appendf(nil, `{"n":"%d"}`, i)) {
			return nil, fmt.Errorf("floe sub printed %q in place of event %d", lines.Text(), i)
		}
	}
	s[recorded] = float64(events) / time.Since(start).Seconds()
	s[recordPeak], err = memoryOf([]int{sub.Process.Pid}, "VmHWM")
	return s, err
}

// write writes a recording of typed events, each with its number in the context.
func (events replayLoad) write(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	data := base64.StdEncoding.EncodeToString(append([]byte{6, 1, 0, 0, 1, 1}, make([]byte, 256)...))
	for i := range events {
		fmt.Fprintf(w, `{"topic":"plant.a","subject":"plant.a","operation":"report","cost":0,"context":{"n":"%d"},`+
			`"data":"%s","encapsulation":true,"mode":0,"time":"2026-01-01T00:00:00.%09[1]dZ"}`+"\n", i, data)
	}
	return errors.Join(w.Flush(), f.Close())
}

// peakOfRun runs a command and returns its peak memory. It polls, because the kernel's figure for an ended process
// includes the memory of its parent.
func peakOfRun(ctx context.Context, path string, args ...string) (peak float64, err error) {
	c, err := startChild(path, args...)
	if err != nil {
		return 0, err
	}
	defer c.stop()
	for !c.exited() && sleep(ctx, 10*time.Millisecond) == nil {
		if now, err := memoryOf([]int{c.cmd.Process.Pid}, "VmHWM"); err == nil {
			peak = now
		}
	}
	return peak, c.wait(ctx, time.Second)
}
