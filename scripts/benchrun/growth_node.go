package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"

	"floe/transport/http/api"
)

// growthNode is a cluster of one node. After the first error its methods do nothing.
type growthNode struct {
	ctx   context.Context
	b     *bench
	fleet *fleet
	err   error
	// size is the number of items. It leaves room below a limit for those that operations add.
	size int
	sink net.PacketConn // where subscribers get their events
	// token is sent with requests, and tokens holds the secrets by name.
	token  string
	tokens map[string]string
	// turn counts the runs of operations, so that each can set other values. saved and index pass a result between steps.
	turn  int
	saved []byte
	index uint64

	far *growthNode // the cluster that its links lead to, or nil

	hasSnapshot bool
	// asksUndo makes requests ask for an undo file.
	asksUndo bool
}

func startGrowthNode(ctx context.Context, b *bench, limit int) *growthNode {
	g := &growthNode{ctx: ctx, b: b, size: limit - 2, tokens: map[string]string{}}
	g.sink, g.err = net.ListenPacket("udp", "127.0.0.1:0")
	g.startEmpty()
	return g
}

// command turns memory profiling off, so that the heap profile is little more than the allocator's counters.
func (g *growthNode) command(n nodeConfig, _ []string) []string {
	return append([]string{"env", "GODEBUG=memprofilerate=0"}, n.floeCommand(g.b.floePath)...)
}

// startEmpty replaces the node by one without state.
func (g *growthNode) startEmpty() {
	if g.err == nil && g.fleet != nil {
		g.err = g.fleet.discard()
	}
	if g.err == nil {
		g.fleet, g.err = g.b.launchCluster(g.ctx, 1, readyz, g.command)
	}
}

// restart kills the node and starts it again.
func (g *growthNode) restart(flags ...string) {
	if g.err != nil {
		return
	}
	old := g.fleet.servers[0]
	if g.err = old.kill(); g.err != nil {
		return
	}
	s, err := startServer(old.nodeConfig, append(g.command(old.nodeConfig, nil), flags...))
	if g.err = err; err == nil {
		g.fleet.servers[0] = s
		g.err = s.eventually(g.ctx, func(ctx context.Context) error { return readyz(ctx, s.http) })
	}
}

// snapshot makes sure that a snapshot holds the state. Otherwise chance decides how much of it a start replays.
func (g *growthNode) snapshot() {
	if g.err != nil || g.hasSnapshot {
		return
	}
	g.hasSnapshot = true
	var before map[string]float64
	before, g.err = g.fleet.servers[0].gauges(g.ctx)
	covered := func(ctx context.Context) error {
		now, err := g.fleet.servers[0].gauges(ctx)
		if err == nil && now["floe_raft_snapshot_index"] < before["floe_applied_index"] {
			return errors.New("no snapshot has the last change")
		}
		return err
	}
	if covered(g.ctx) == nil {
		return
	}
	if g.restart("--snapshot-threshold", "1"); g.err == nil {
		g.err = g.fleet.servers[0].eventually(g.ctx, covered)
	}
}

func (g *growthNode) close() error {
	if g.far != nil {
		defer g.far.close()
	}
	if g.sink != nil {
		defer g.sink.Close()
	}
	if g.fleet == nil {
		return nil
	}
	return g.fleet.discard()
}

// call sends a request, given as "METHOD PATH", that must succeed. A string body is sent verbatim, any other as JSON.
func (g *growthNode) call(request string, body any) []byte {
	return g.expect(http.StatusOK, request, body)
}

func (g *growthNode) expect(status int, request string, body any) (response []byte) {
	if g.err == nil {
		response, g.err = g.send(status, request, body)
	}
	return response
}

func (g *growthNode) send(status int, request string, body any) ([]byte, error) {
	text, isText := body.(string)
	if !isText && body != nil {
		b, _ := json.Marshal(body) // cannot fail: it is an API type
		text = string(b)
	}
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(g.ctx, method, "http://"+g.fleet.servers[0].http+path, strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Floe-Timeout", fmt.Sprint(scaleLimit.Milliseconds()))
	if g.asksUndo {
		r.Header.Set("Floe-Undo", "ask")
	}
	if secret := g.tokens[cmp.Or(g.token, growthAdmin)]; secret != "" {
		r.Header.Set("Authorization", "Bearer "+secret)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != status {
		err = fmt.Errorf("%s: %s: %.300s", request, response.Status, got)
	}
	return got, err
}

func (g *growthNode) decode(response []byte, into any) {
	if g.err == nil {
		g.err = json.Unmarshal(response, into)
	}
}

func (g *growthNode) apply(script string, prune bool) {
	var applied struct{ Index uint64 }
	g.decode(g.call("POST /v1/apply", api.Apply{Script: script, Prune: prune}), &applied)
	g.index = applied.Index
}

// admin runs a script with floe admin.
func (g *growthNode) admin(script string) { g.floe(script, "admin") }

// floe runs a command against the node.
func (g *growthNode) floe(input string, args ...string) {
	if g.err != nil {
		return
	}
	shell := exec.CommandContext(g.ctx, g.b.floePath, append(args, "--timeout", "1m", "--addr", g.fleet.servers[0].http)...)
	shell.Stdin = strings.NewReader(input)
	if out, err := shell.CombinedOutput(); err != nil {
		g.err = fmt.Errorf("floe %s: %w: %.300s", args[0], err, out)
	}
}
