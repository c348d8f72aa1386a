package security

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cmd/node/internal/cli/clitest"
	"floe/fsm"
	"floe/scripts/floetest"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/wire"
)

// forged returns an AppendEntries request that creates a topic, as a leader of a later term would send it.
func forged(t *testing.T, st api.Status) *raft.AppendEntriesRequest {
	t.Helper()
	data, err := fsm.Command{Time: 1, From: "a stranger", Op: fsm.CreateTopic{Name: "forged"}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	next, term := st.AppliedIndex+1, st.Term+10
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte("127.0.0.1:1")},
		Term:      term, PrevLogEntry: st.AppliedIndex, PrevLogTerm: st.Term, LeaderCommitIndex: next,
		Entries: []*raft.Log{{Index: next, Term: term, Type: raft.LogCommand, Data: data}},
	}
}

// labelled begins each Raft connection with the name of the intended node, as a member does.
type labelled struct {
	raft.StreamLayer
	label string
}

func (l labelled) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.StreamLayer.Dial(address, timeout)
	if err == nil {
		_, err = conn.Write(append([]byte{0xe7, byte(len(l.label))}, l.label...))
	}
	return conn, err
}

// appendTo sends entries to the peer port of node n1 of a cluster.
func appendTo(t *testing.T, opts wire.Options, peer, cluster string, entries *raft.AppendEntriesRequest) error {
	t.Helper()
	port, err := wire.Listen(wire.Config{Options: opts, Bind: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	transport := raft.NewNetworkTransport(labelled{port.RaftLayer(), "n1@" + cluster}, 1, floetest.Patience, io.Discard)
	defer func() { _, _ = transport.Close(), port.Shutdown(t.Context()) }()
	return transport.AppendEntries("n1", raft.ServerAddress(peer), entries, new(raft.AppendEntriesResponse))
}

// wantSame fails the test if the node's term or role, or the number of topics or members, has changed.
func wantSame(t *testing.T, before, now api.Status) {
	t.Helper()
	if now.Term != before.Term || now.Role != before.Role || now.Topics != before.Topics || len(now.Members) != len(before.Members) {
		t.Errorf("status = %+v, want it unchanged from %+v", now, before)
	}
}

// Without a node certificate of this cluster, forged Raft entries change nothing, and the log names their source
// address. With such a certificate they are accepted, as docs/operate/security.md states.
func TestRaftEntriesNeedNodeCertificate(t *testing.T) {
	dir, other := clitest.MakeCerts(t, "n1", "n2"), clitest.MakeCerts(t, "n2")
	if code, _, errs := clitest.RunCancelled(t, nil, "cert", "client", "--dir", dir, "--name", "root", "--role", "cluster"); code != 0 {
		t.Fatal(errs)
	}
	with := func(cert ...string) wire.Options {
		config := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}
		for _, file := range cert {
			pair, err := tls.LoadX509KeyPair(file+".crt", file+".key")
			if err != nil {
				t.Fatal(err)
			}
			config.Certificates = append(config.Certificates, pair)
		}
		return wire.Options{WrapDialled: func(nc net.Conn, _ string) net.Conn { return tls.Client(nc, config) }}
	}
	for name, c := range map[string]struct {
		as     wire.Options
		reason string // expected in the log; "" if the entries are accepted
	}{
		"plaintext":            {wire.Options{}, "not look like a TLS handshake"},
		"no certificate":       {with(), "didn't provide a certificate"},
		"node of another CA":   {with(other + "/n2"), "unknown authority"},
		"client of this CA":    {with(dir + "/root"), "only nodes may connect"},
		"node of this cluster": {with(dir + "/n2"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, address := clitest.StartNode(t, append(clitest.TLSFlags(dir, "n1"), "--insecure=http")...)
			peer, _ := clitest.AwaitMatch(&r.Out, `listening for peer +(\S+)`, nil)
			before := clitest.StatusOf(t, address)
			err := appendTo(t, c.as, peer, before.ClusterID, forged(t, before))
			if c.reason == "" {
				if err != nil {
					t.Errorf("the entries were refused: %v", err)
				}
				return
			}
			if err == nil {
				t.Error("the forged entries were accepted")
			}
			if _, reported := clitest.AwaitMatch(&r.Err, `(?m)^.*WARN.*peer=127\.0\.0\.1:\d+.*(`+c.reason+`)`, nil); !reported {
				t.Errorf("no line with the peer and %q: %s", c.reason, r.Err.String())
			}
			wantSame(t, before, clitest.StatusOf(t, address))
		})
	}
}

// Without TLS, a node with a missing or wrong gossip key cannot join. Its start fails, the cluster is unchanged, and
// the log names its address.
func TestJoinWithWrongGossipKeyFails(t *testing.T) {
	dir := clitest.MakeCerts(t)
	if err := os.WriteFile(dir+"/wrong", []byte(strings.Repeat("A", 43)+"="), 0o600); err != nil {
		t.Fatal(err)
	}
	r, address := clitest.StartNode(t, "--id", "n1", "--gossip-key-file", dir+"/secret")
	peer, _ := clitest.AwaitMatch(&r.Out, `listening for peer +(\S+)`, nil)
	before := clitest.StatusOf(t, address)
	for id, flags := range map[string][]string{"none": nil, "wrong": {"--gossip-key-file", dir + "/wrong"}} {
		limit, cancel := context.WithTimeout(t.Context(), floetest.Patience)
		code, out, errs := clitest.RunContext(limit, nil, append(append([]string{"start", "--data", t.TempDir(), "--id", id, "--join", peer}, clitest.FreePorts...), flags...)...)
		cancel()
		if code == 0 || !strings.Contains(errs, "gossip") {
			t.Errorf("%s: code %d, %s", id, code, errs)
		}
		at := regexp.MustCompile(`listening for peer +(\S+)`).FindStringSubmatch(out)
		if len(at) < 2 || !strings.Contains(r.Err.String(), "node="+id+" address="+at[1]) {
			t.Errorf("%s at %v: no line with both: %s", id, at, r.Err.String())
		}
	}
	wantSame(t, before, clitest.StatusOf(t, address))
}

// Health checks and metrics need no client certificate, on --metrics and on --http. The rest of the API does.
func TestMonitorsNeedNoCertificate(t *testing.T) {
	dir := clitest.MakeCerts(t, "n1")
	r, address := clitest.StartNode(t, clitest.TLSFlags(dir, "n1")...)
	metrics, _ := clitest.AwaitMatch(&r.Out, `listening for metrics +(\S+)`, nil)
	trusted, err := certs.Client(certs.Files{CA: dir + "/ca.crt"})
	if err != nil {
		t.Fatal(err)
	}
	get := func(url string) (code int, body string) {
		t.Helper()
		calls := &http.Client{Timeout: floetest.Patience, Transport: &http.Transport{TLSClientConfig: trusted, DisableKeepAlives: true}}
		answer, err := calls.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		b, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode, string(b)
	}
	for _, at := range []string{"http://" + metrics, "https://" + address} {
		for path, want := range map[string]string{"/healthz": "ok", "/readyz": "ready", "/metrics": "floe_"} {
			if code, body := get(at + path); code != 200 || !strings.Contains(body, want) {
				t.Errorf("%s%s: %d %q", at, path, code, body)
			}
		}
	}
	if code, _ := get("http://" + metrics + "/v1/topics"); code < 400 {
		t.Errorf("topics at --metrics: %d", code)
	}
	if code, _ := get("https://" + address + "/v1/topics"); code != 401 {
		t.Errorf("topics without a certificate: %d", code)
	}
}

func TestAccessGrantShowsTheGrantThatItReplaces(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "access", "grant", "cert:s", "--publish", "plant.>")
	const want = "- access grant cert:s --publish \"plant.>\"\n+ access grant cert:s --publish alarms\n"
	out, _ := clitest.MustRun(t, address, "access", "grant", "cert:s", "--publish", "alarms", "--diff")
	if !strings.HasPrefix(out, want) {
		t.Errorf("the diff: %q", out)
	}
	for _, changes := range []bool{true, false} {
		out, errs := clitest.MustRun(t, address, "access", "grant", "cert:s", "--publish", "alarms")
		if out != "" || strings.Contains(errs, want) != changes || strings.Contains(errs, "+ access") != changes {
			t.Errorf("changes = %t: stdout %q, stderr %q", changes, out, errs)
		}
	}
}

func TestChangeOfAccessNeedsConsentIfItDiscardsDurableEvents(t *testing.T) {
	for _, durable := range []bool{false, true} {
		changed := api.GrantChanged{Discarded: []api.Discarded{{Topic: "A", Events: 1, Durable: durable}}}
		if got := accessPlan(changed).NeedsConsent(); got != durable {
			t.Errorf("durable = %t: got %t", durable, got)
		}
	}
}
