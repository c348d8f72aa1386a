package iceexport

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

func TestExportAddressesLinksAndListsTheRest(t *testing.T) {
	remote := func(name string) *topics.Remote {
		p, _ := proto.ParseProxy("O/" + name + "@Other")
		return &topics.Remote{Identity: topics.Identity(p.Identity), Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)}
	}
	state, s := fsm.New(fsm.Config{}), remote("s")
	for i, op := range []fsm.Op{
		fsm.Init{ClusterID: "c", Instance: "I", Version: fsm.ProgramVersion}, fsm.CreateTopic{Name: "aa"}, fsm.CreateTopic{Name: "b"},
		fsm.Link{From: "b", To: "aa", Cost: 7}, fsm.Link{From: "b", Remote: remote("up")}, fsm.Link{From: "b", Remote: remote("down")},
		fsm.Subscribe{Topic: "aa", Subscription: topics.Subscription{
			Identity: s.Identity, Proxy: s.Proxy, QoS: []topics.Setting{{Key: "k", Value: "v"}}}},
	} {
		b, _ := fsm.Command{Op: op}.Encode()
		state.Apply(&raft.Log{Index: uint64(i + 1), Data: b})
	}
	to := Target{LinkObject: func(_ context.Context, topic *proto.Proxy) (proto.Proxy, error) {
		if topic.Identity.Name == "down" {
			return proto.Proxy{}, io.EOF
		}
		return proto.ParseProxy("O/link@Far")
	}}
	to.Manager, _ = ParseAddress("@M")
	var err error
	if to.Publish, err = ParseAddress("udp -h h -p 2"); err != nil {
		t.Fatal(err)
	}
	out := Export(t.Context(), state.View(), to)
	c, err := icestorm.ParseExport(out.File, "I")
	if err != nil || c.Stamp == 0 || c.Generation < 1e9 || !out.NeedsSortingImport {
		t.Fatal(c, err)
	}
	got := fmt.Sprintln(out.Topics, out.Links, out.Subscribers, len(out.Left), len(out.Notes))
	for _, r := range c.Receivers {
		got += fmt.Sprintln(r.Topic, r.Proxy.Identity, address(&r.Proxy), r.LinkObject.Identity, address(&r.LinkObject), r.Cost, r.QoS)
	}
	const want = `2 2 1 1 1
aa O/s @Other  @ 0 map[k:v]
b I/topic.aa @M I/aa.link udp -h h -p 2 7 map[]
b O/up @Other O/link @Far 0 map[]
`
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestParseAddressRejectsIncompleteAddresses(t *testing.T) {
	for _, text := range []string{"@", "tcp -h h", "h:1", " "} {
		if _, err := ParseAddress(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestExportListsAllThatIceStormCannotHold(t *testing.T) {
	state, m := fsm.New(fsm.Config{}), topics.Messages{MType: 1000, SubID: -1}
	for i, op := range []fsm.Op{
		fsm.Init{ClusterID: "c", Instance: "I", Version: fsm.ProgramVersion}, fsm.CreateTopic{Name: "a"},
		fsm.Link{From: "a", Remote: &topics.Remote{Identity: m.Identity(), Messages: &m}},
		fsm.SetGrant{Grant: access.Grant{Who: "10.0.0.0/8"}},
	} {
		b, _ := fsm.Command{Op: op}.Encode()
		state.Apply(&raft.Log{Index: uint64(i + 1), Data: b})
	}
	v := state.View()
	v.Policies, v.Tokens, v.Clusters, v.Routes.Version = []fsm.Policy{{Pattern: "p"}}, make([]fsm.Token, 2), make([]fsm.Peer, 1), 1
	out := Export(t.Context(), v, Target{})
	for _, want := range []string{`policy for "p"`, "2 tokens", "1 grant", "1 registered cluster", "RMR routes", "no Ice proxy"} {
		if !strings.Contains(fmt.Sprint(out.Left), want) {
			t.Errorf("%q lacks %q", out.Left, want)
		}
	}
	if out.Links != 0 || out.Notes == nil || len(out.Notes) > 0 {
		t.Errorf("got %d links and the notes %#v", out.Links, out.Notes)
	}
}
