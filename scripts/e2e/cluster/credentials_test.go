package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// Running nodes reload the certificates of their peer and HTTP ports, on SIGHUP or on their own shortly afterwards.
// Calls that use both ports keep succeeding meanwhile.
func TestCertificateReloadFailsNoCalls(t *testing.T) {
	t.Parallel()
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "n1"}, []string{"node", "--id", "n2"}, []string{"client", "--name", "root", "--role", "cluster"})
	c := floetest.NewCluster(t, 2, "--metrics", ":7481")
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, floetest.WithCerts(dir, n.ID)...)
	}
	root := certs.Files{Cert: filepath.Join(dir, "root.crt"), Key: filepath.Join(dir, "root.key"), CA: filepath.Join(dir, "ca.crt")}
	with := []string{"--tls-ca", root.CA, "--tls-cert", root.Cert, "--tls-key", root.Key}
	first, second := c.Nodes[0], c.Nodes[1]
	first.Start()
	waitReadyAt(t, first.IP+":7481")
	harness.WriteFile(t, filepath.Join(dir, "join"), first.Must(append([]string{"token", "join"}, with...)...))
	second.Start("--join", first.Peer(), "--join-token-file", filepath.Join(dir, "join"))
	waitReadyAt(t, second.IP+":7481")

	secure, err := certs.Client(root)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	called := make(chan int, 1)
	go func() { // the second node forwards changes to the first
		calls := client.New(client.Config{Addresses: []string{second.HTTP()}, TLS: secure, Timeout: floetest.Patience})
		done := 0
		for ; ctx.Err() == nil; done++ {
			if _, err := calls.Create(t.Context(), fmt.Sprintf("t%d", done)); err != nil {
				t.Errorf("call %d: %v", done, err)
				break
			}
			calls.Close() // force a new connection for the next call
		}
		called <- done
	}()
	waitUntil(t, "first call", func() bool { return len(topicNames(t, first, with...)) > 0 })
	for _, n := range c.Nodes {
		serial := func(address string) string { return certSerial(t, address, filepath.Join(dir, "n2")) }
		old := serial(n.Peer())
		if at := serial(n.HTTP()); at != old {
			t.Errorf("%s: %s at --peer and %s at --http", n.ID, old, at)
		}
		if o := floetest.Floe(t, "cert", "node", "--dir", dir, "--id", n.ID, "--force"); o.Exit != 0 {
			t.Fatal(o)
		}
		if n == first { // the other node must notice the files on its own
			n.Signal(syscall.SIGHUP)
		}
		for _, address := range []string{n.Peer(), n.HTTP()} {
			floetest.Eventually(t, floetest.Patience, func() error {
				if serial(address) == old {
					return errors.New(address + " shows the old certificate")
				}
				return nil
			})
		}
	}
	stop()
	made := <-called
	t.Logf("%d calls meanwhile", made)
	if got := topicNames(t, first, with...); len(got) != made || !slices.Contains(got, fmt.Sprintf("t%d", made-1)) {
		t.Errorf("%d calls succeeded, but there are %d topics", made, len(got))
	}
	for _, n := range c.Nodes {
		if log := n.Log(); !n.Running() || strings.Contains(log, "can't be used") {
			t.Errorf("%s has exited or rejected its certificate: %s", n.ID, n.Tail())
		}
	}
}

// waitReadyAt waits until /readyz succeeds on the metrics listener at address.
func waitReadyAt(t *testing.T, address string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if code, text := floetest.Get(address, "/readyz"); code != 200 {
			return fmt.Errorf("%s: %d %s", address, code, text)
		}
		return nil
	})
}

// certSerial returns the serial number of the certificate that a listener presents. holder is the path of the client's
// certificate and key, without the extension.
func certSerial(t *testing.T, address, holder string) string {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(holder+".crt", holder+".key")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: floetest.Patience}, "tcp", address, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatalf("%s: %v", address, err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

// A token that is created on one node works on all nodes, within the limits of its role. Once removed, it works on
// none.
func TestTokensApplyOnEveryNode(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Must("create", "A")
	dir := t.TempDir()
	made := func(n *floetest.Node, name, role string, more ...string) (file string) {
		t.Helper()
		file = filepath.Join(dir, name)
		harness.WriteFile(t, file, n.Must(append([]string{"token", "add", name, "--role", role}, more...)...))
		return file
	}
	// Each node checks tokens against its local replica, which may lag briefly.
	waitExit := func(n *floetest.Node, exit int, wantErr string, args ...string) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error {
			if o := n.Floe(args...); o.Exit != exit || !strings.Contains(o.Stderr, wantErr) {
				return fmt.Errorf("%s: %v, want exit %d and %q", n.ID, o, exit, wantErr)
			}
			return nil
		})
	}
	root := made(n1, "root", "cluster")
	for _, n := range c.Nodes {
		waitExit(n, 1, "this needs the role read: provide a token", "topics")
		waitExit(n, 0, "", "topics", "--token-file", root)
	}
	ci := made(n2, "ci", "publish", "--token-file", root)
	for _, n := range []*floetest.Node{n3, n1} {
		waitExit(n, 0, "", "pub", "A", "x", "--token-file", ci)
		waitExit(n, 1, "this needs the role operate, and token:ci has publish", "create", "B", "--token-file", ci)
	}
	n3.Must("token", "remove", "ci", "--token-file", root)
	for _, n := range c.Nodes {
		waitExit(n, 1, "unknown token", "pub", "A", "x", "--token-file", ci)
		waitExit(n, 0, "", "pub", "A", "x", "--token-file", root)
	}
}

// Until a node has copied the cluster's state, it knows of no token.
func TestJoiningNodePassesOnNoRequestWithoutAToken(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n1.Start()
	n1.WaitReady()
	n1.TokenFile = harness.TempFile(t, n1.Must("token", "add", "root", "--role", "cluster"))
	n2.Start("--join", n1.Peer(), "--join-token", strings.TrimSpace(n1.Must("token", "join")))
	anonymous := n2.Client(floetest.Patience)
	for deadline := time.Now().Add(floetest.Patience); ; {
		_, err := anonymous.Create(t.Context(), "A")
		if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Kind == api.Unauthorized {
			break
		}
		if err == nil || time.Now().After(deadline) {
			t.Fatalf("a request without a token: %v", err)
		}
	}
	if topics := n1.Must("topics"); topics != "" {
		t.Errorf("topics: %q, want none", topics)
	}
}

// The node is down while the token is removed, and serves HTTP before it has caught up.
func TestRestartedNodeGrantsNothingToARemovedToken(t *testing.T) {
	t.Parallel()
	leader, late := clusterWithTokens(t)
	secret := strings.TrimSpace(leader.Must("token", "add", "old", "--role", "operate"))
	late.Must("topics")
	late.Stop()
	leader.Must("token", "remove", "old")

	old := client.New(client.Config{Addresses: []string{late.HTTP()}, Token: secret, Timeout: floetest.Patience})
	defer old.Close()
	var calls sync.WaitGroup
	for name, call := range map[string]func() error{
		"create":  func() error { _, err := old.Create(t.Context(), "A"); return err },
		"publish": func() error { return old.Publish(t.Context(), api.Publish{Subject: "a"}) },
		"list":    func() error { _, err := old.Graph(t.Context()); return err },
	} {
		calls.Go(func() {
			for deadline := time.Now().Add(floetest.Patience); ; time.Sleep(time.Millisecond) {
				err := call()
				if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Kind == api.Unauthorized {
					return
				}
				if err == nil || time.Now().After(deadline) {
					t.Errorf("%s with the removed token: %v", name, err)
					return
				}
			}
		})
	}
	late.Start()
	calls.Wait()
	if topics := leader.Must("topics"); topics != "" {
		t.Errorf("topics: %q, want none", topics)
	}
}

func TestRestartedNodeAcceptsANewTokenAtOnce(t *testing.T) {
	t.Parallel()
	leader, late := clusterWithTokens(t)
	late.Stop()
	secret := strings.TrimSpace(leader.Must("token", "add", "new", "--role", "read"))
	calls := client.New(client.Config{Addresses: []string{late.HTTP()}, Token: secret, Timeout: floetest.Patience})
	defer calls.Close()
	answer := make(chan error)
	go func() {
		for deadline := time.Now().Add(floetest.Patience); ; time.Sleep(time.Millisecond) {
			_, err := calls.Graph(t.Context())
			if refusal, ok := errors.AsType[*api.Error](err); !ok || refusal.Kind.Exit() != api.ExitUnreachable || time.Now().After(deadline) {
				answer <- err
				return
			}
		}
	}()
	late.Start()
	// A node that finds no leader for a few seconds starts with its old state.
	if err := <-answer; err != nil && !strings.Contains(late.Log(), "may lack the latest changes") {
		t.Error(err)
	}
}

// For a moment after the pause, the node has a leader and counts as ready, but has not applied the removal.
func TestPausedNodePassesOnNoChangeWithARemovedToken(t *testing.T) {
	t.Parallel()
	leader, paused := clusterWithTokens(t)
	for round := range 4 {
		name := fmt.Sprint("old", round)
		secret := strings.TrimSpace(leader.Must("token", "add", name, "--role", "cluster"))
		paused.WaitReady()
		paused.Must("topics")
		old := client.New(client.Config{Addresses: []string{paused.HTTP()}, Token: secret, Timeout: floetest.Patience})
		paused.Signal(syscall.SIGSTOP)
		if o := leader.Floe("token", "remove", name); o.Exit != 0 || !regexp.MustCompile(`not applied on [\w, ]*`+paused.ID).MatchString(o.String()) {
			t.Errorf("the removal does not name %s: %v", paused.ID, o)
		}
		var calls sync.WaitGroup
		for i := range 32 {
			calls.Go(func() {
				if _, err := old.AddToken(t.Context(), api.NewToken{Name: fmt.Sprint(name, "-", i), Role: "cluster"}); err == nil {
					t.Errorf("round %d: the removed token created another", round)
				}
			})
		}
		paused.Signal(syscall.SIGCONT)
		calls.Wait()
		old.Close()
	}
}

// clusterWithTokens starts three nodes, whose commands use the token "root".
func clusterWithTokens(t *testing.T) (leader, follower *floetest.Node) {
	c := floetest.StartCluster(t, 3)
	leader, follower = c.WaitLeader(), c.Followers()[0]
	root := harness.TempFile(t, leader.Must("token", "add", "root", "--role", "cluster"))
	for _, n := range c.Nodes {
		n.TokenFile = root
	}
	follower.Must("topics")
	return leader, follower
}
