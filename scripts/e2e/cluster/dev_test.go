package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
)

// dev is a running floe dev --json.
type dev struct {
	t   *testing.T
	cmd *exec.Cmd

	Addr, Data string
	Add        []string
	Nodes      []struct {
		ID, HTTP, Peer, Ice, NATS, RMR string
		PID                            int
		Restart                        []string
	}
}

// background starts a command that ends with the test.
func background(t *testing.T, command ...string) (*exec.Cmd, *bufio.Reader) {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "TMPDIR="+t.TempDir()), t.Output()
	cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{}, syscall.SIGTERM) // in case the test times out
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	return cmd, bufio.NewReader(out)
}

// startDev starts floe dev on ip, and returns a function that waits for its line of JSON.
func startDev(t *testing.T, ip string, flags ...string) func() *dev {
	t.Helper()
	cmd, out := background(t, append(append([]string{floetest.Binary(), "dev", "--json"}, flags...), "--", "--bind", ip)...)
	return func() *dev {
		t.Helper()
		d := &dev{t: t, cmd: cmd}
		line, err := out.ReadBytes('\n')
		if err == nil {
			err = json.Unmarshal(line, d)
		}
		if err != nil {
			t.Fatalf("floe dev printed %q: %v", line, err)
		}
		return d
	}
}

func (d *dev) must(args ...string) string {
	d.t.Helper()
	o := floetest.Floe(d.t, append(args, "--addr", d.Addr, "--timeout", "60s")...)
	if o.Exit != 0 {
		d.t.Fatal(o)
	}
	return o.Stdout
}

func (d *dev) checkVoters(want int) error {
	members := d.must("members")
	if got := strings.Count(members, " leader ") + strings.Count(members, " follower "); got != want {
		return fmt.Errorf("reachable voters = %d, want %d:\n%s", got, want, members)
	}
	return nil
}

func (d *dev) interrupt() {
	d.t.Helper()
	if err := errors.Join(d.cmd.Process.Signal(syscall.SIGINT), d.cmd.Wait()); err != nil {
		d.t.Fatal(err)
	}
}

func TestDevRunsAClusterAndLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	ip := floetest.NewIP(t)
	d := startDev(t, ip)()
	if err := d.checkVoters(3); err != nil {
		t.Fatal(err)
	}
	if n := d.Nodes[0]; n.HTTP != ip+":7480" || n.Peer != ip+":7400" || n.Ice != ip+":10000" || n.NATS != ip+":4222" {
		t.Errorf("the first node does not have the usual ports: %+v", n)
	}
	var addresses []string
	for _, n := range d.Nodes {
		addresses = append(addresses, n.HTTP, n.Peer, n.Ice, n.NATS, n.RMR)
	}
	for _, at := range addresses {
		c, err := net.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
	}

	killed := d.Nodes[0]
	if err := syscall.Kill(killed.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	floetest.Eventually(t, floetest.Patience, func() error { return checkNotListening(killed.HTTP) })
	d.must("create", "A")
	if other := startDev(t, ip, "--nodes", "1")(); other.Nodes[0].HTTP != ip+":7880" {
		t.Errorf("a second cluster listens at %s, want the first ports after those of n1 to n4", other.Nodes[0].HTTP)
	}
	restarted, _ := background(t, killed.Restart...)
	added, _ := background(t, d.Add...)
	floetest.Eventually(t, floetest.Patience, func() error { return d.checkVoters(4) })

	d.interrupt()
	_, _ = restarted.Wait(), added.Wait()
	for _, at := range addresses {
		if err := checkNotListening(at); err != nil {
			t.Error(err)
		}
	}
	if _, err := os.Stat(d.Data); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the data directory still exists: %v", err)
	}
}

func TestDevKeepsItsClusterInTheDataDirectory(t *testing.T) {
	t.Parallel()
	ip, dir := floetest.NewIP(t), filepath.Join(t.TempDir(), "my cluster")
	d := startDev(t, ip, "--nodes", "2", "--data", dir)()
	d.must("create", "A")
	if o := floetest.Floe(t, "dev", "--data", dir, "--", "--bind", ip); o.Exit != 1 || !strings.Contains(o.Stderr, "in use by process") {
		t.Errorf("a second floe dev in the same directory: %v", o)
	}
	d.must("create", "B")
	d.interrupt()
	if o := floetest.Floe(t, "dev", "--nodes", "1", "--data", dir, "--", "--bind", ip); o.Exit != 2 {
		t.Errorf("fewer nodes than the cluster has: %v", o)
	}

	busy, err := net.Listen("tcp", ip+":10000") // moves every node to other ports
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	d = startDev(t, ip, "--data", dir)()
	if got := d.must("topics"); got != "A\nB\n" || len(d.Nodes) != 2 || d.Nodes[0].Ice != ip+":10100" {
		t.Errorf("after a restart: topics %q, nodes %+v", got, d.Nodes)
	}
}

func TestDevClustersThatStartTogetherStayApart(t *testing.T) {
	t.Parallel()
	ip := floetest.NewIP(t)
	first, second := startDev(t, ip, "--nodes", "2"), startDev(t, ip, "--nodes", "2")
	a, b := first(), second()
	a.must("create", "A")
	if got := b.must("topics"); got != "" {
		t.Errorf("topics of the other cluster = %q, want none", got)
	}

	_ = b.cmd.Process.Kill()
	for _, n := range b.Nodes { // the nodes end with floe dev
		floetest.Eventually(t, floetest.Patience, func() error { return checkNotListening(n.Peer) })
	}
}

func TestDevExplainsBadFlags(t *testing.T) {
	t.Parallel()
	ip := floetest.NewIP(t)
	for args, want := range map[string]string{
		"5":                         "--nodes N",
		"--nodes 0":                 "from 1 to 15",
		"-- --nat :4222":            "unknown flag",
		"-- --id x":                 "does not take --id",
		"-- --help":                 "floe start --help lists",
		"-- --data x":               "before --",
		"-- --http off":             "needs --http",
		"-- --timing slow":          "lan",
		"-- --ice-config /not/here": "/not/here",
	} {
		words := strings.Fields("dev " + args)
		if words[1] == "--" {
			words = append(words, "--bind", ip)
		}
		if o := floetest.Floe(t, words...); o.Exit == 0 || !strings.Contains(o.Stderr, want) {
			t.Errorf("want an error with %q: %v", want, o)
		}
	}
}

func TestPortOffsetShiftsOnlyDefaultPorts(t *testing.T) {
	t.Parallel()
	ip := floetest.NewIP(t)
	_, out := background(t, floetest.Binary(), "start", "--data", t.TempDir(), "--bind", ip, "--log-format", "json",
		"--log-level", "error", "--port-offset", "7", "--ice", ":11000", "--listeners", "peer,http,ice,nats")
	var started struct{ Listeners map[string]string }
	if err := json.NewDecoder(out).Decode(&started); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"peer": ip + ":7407", "http": ip + ":7487", "ice": ip + ":11000", "nats": ip + ":4229"}
	if fmt.Sprint(started.Listeners) != fmt.Sprint(want) {
		t.Errorf("listeners = %v, want %v", started.Listeners, want)
	}
}

func checkNotListening(address string) error {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return nil
	}
	c.Close()
	return fmt.Errorf("%s accepts connections", address)
}
