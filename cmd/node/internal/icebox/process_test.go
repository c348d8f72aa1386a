package icebox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/icebox/iceimport"
	"floe/cmd/node/internal/server"
	"floe/fsm"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/topics"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustFail(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// launchOnLoopback returns a persistent service with the instance name I.
func launchOnLoopback(t *testing.T) *Launch {
	needs.Tool(t, "icestormdb")
	return launchWithoutDatabase(t)
}

// launchWithoutDatabase is launchOnLoopback for a test that never calls store.
func launchWithoutDatabase(t *testing.T) *Launch {
	dir := t.TempDir()
	plan, err := iceconfig.Load(iceconfig.Input{Args: []string{
		"--IceStorm.TopicManager.Endpoints=tcp -h 127.0.0.1", "--IceStorm.LMDB.Path=" + dir}})
	must(t, err)
	l := &Launch{service: *plan.Services[0], InPlace: true, Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
	l.location.Manager.IDs = []string{"Own"}
	l.Config = server.Config{
		DataDir: *l.Flags.String("data", filepath.Join(dir, "floe"), ""), Bind: "127.0.0.1", StopTimeout: time.Minute,
		Listen: map[string]string{"peer": ":0"}, ClusterConfig: server.ClusterConfig{Timing: "lan"},
		IceConfig: server.IceConfig{IceInstance: "I"},
	}
	l.Complete(&l.Config)
	return l
}

// store replaces IceStorm's database by one with a single topic.
func store(t *testing.T, l *Launch, topic string, proxies ...string) {
	c := icestorm.Contents{Instance: "I", Topics: []string{topic}}
	for _, text := range proxies {
		p, err := proto.ParseProxy(text)
		must(t, err)
		c.Receivers = append(c.Receivers,
			icestorm.Receiver{Topic: topic, Proxy: p, LinkObject: p, Link: strings.Contains(text, "/topic.")})
	}
	b, err := icestorm.Database(c.Export())
	must(t, errors.Join(err, os.WriteFile(filepath.Join(l.service.Database, "data.mdb"), b, 0o600)))
}

// serve starts the node, calls use once it would serve clients, and stops it.
func serve(t *testing.T, l *Launch, use func(*instance)) (err error) {
	p := &process{instances: map[*Launch]*instance{}, host: Host{Stderr: io.Discard,
		Open: func(_ context.Context, l *Launch) (*server.Node, error) { return server.New(l.Config) }}}
	p.ctx, p.shutdown = context.WithCancel(t.Context())
	defer func() {
		p.shutdown()
		p.wait()
		floetest.CheckDataDir(t, l.Config.DataDir)
		err = errors.Join(err, p.err)
	}()
	in, err := p.open(l)
	if err != nil {
		return err
	}
	p.run(in)
	select {
	case <-in.importer.confirmed:
		use(in)
	case <-in.done:
	}
	return nil
}

func TestDatabaseIsImportedOnceAndAChangeNeedsAChoice(t *testing.T) {
	l := launchOnLoopback(t)
	serves := func(want string) {
		t.Helper()
		must(t, l.CheckData(t.Context()))
		must(t, serve(t, l, func(in *instance) {
			got := ""
			for topic := range in.parts.Cluster.View().Graph.All() {
				got += topic.Name
			}
			if first := l.Config.Hooks.FirstStart(); got != want || first != (want == "") {
				t.Errorf("got the topics %q, want %q; first start: %t", got, want, first)
			}
		}))
	}
	refuses := func(text string) {
		t.Helper()
		mustFail(t, l.CheckData(t.Context()), text)
		mustFail(t, serve(t, l, func(*instance) {}), text)
	}
	serves("")
	store(t, l, "a", "I/topic.a@Own")
	serves("a")
	store(t, l, "b")
	refuses("choose a side")
	record := filepath.Join(l.Config.DataDir, "ice-database.json")
	must(t, os.WriteFile(record, []byte("{"), 0o600))
	refuses("remove it")
	must(t, os.WriteFile(record, []byte(`{"used": false}`), 0o600)) // as after a crash just after the first topic
	mustFail(t, serve(t, l, func(*instance) {}), "choose a side")
	must(t, os.RemoveAll(l.Config.DataDir))
	store(t, l, "b", "I/topic.b")
	refuses("Floe.ServiceAt")
	store(t, l, "b")
	serves("b")
	must(t, os.Remove(filepath.Join(l.service.Database, "data.mdb")))
	serves("b")
	l.Config.IceInstance = "Other"
	refuses("set it back")
	must(t, os.Remove(record)) // as in a directory of v0.4.0
	mustFail(t, serve(t, l, func(*instance) {}), "set it back")
}

func TestFirstTopicIsRecordedAndANewSubscriberMustFitTheDatabase(t *testing.T) {
	l := launchOnLoopback(t)
	must(t, serve(t, l, func(in *instance) {
		byIce := func(op fsm.Op) error {
			_, err := l.Config.Hooks.Propose(t.Context(), op, "test")
			return err
		}
		must(t, byIce(fsm.CreateTopic{Name: "a"}))
		floetest.Eventually(t, floetest.Patience, func() error {
			if r, err := iceimport.ReadRecord(l.Config.DataDir); err != nil || !r.Used {
				return fmt.Errorf("the record is %+v (%v)", r, err)
			}
			return nil
		})
		subscribe := func(length int) fsm.Op {
			p := proto.NewProxy(proto.Identity{Name: strings.Repeat("s", length)})
			return fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{
				Identity: topics.Identity(p.Identity), Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)}}
		}
		must(t, byIce(subscribe(495)))
		mustFail(t, byIce(subscribe(496)), "too long")
		in.service.Transient = new(iceconfig.Entry)
		must(t, byIce(subscribe(496)))
		in.service.Transient = nil
		if err := byIce(subscribe(496)); !errors.Is(err, topics.ErrSubscribed) {
			t.Errorf("an existing subscriber gets %v", err)
		}
	}))
}

func TestCheckNamesTheReceiversThatNeedALocator(t *testing.T) {
	l := launchOnLoopback(t)
	store(t, l, "a", "I/topic.a@Own", "I/topic.b@Far", "O/topic.c@Far", "I/s@A", "r@A", "q@A", "p@A", "direct:tcp -h 127.0.0.1 -p 1")
	must(t, l.CheckData(t.Context()))
	if got := fmt.Sprint(l.Undeliverable); !strings.Contains(got, `"I/topic.b" of topic "a" and 1 more: `) {
		t.Errorf("got %s", got)
	}
	l.Config.IceLocator = "L:tcp -h 127.0.0.1 -p 1"
	if must(t, l.CheckData(t.Context())); l.Undeliverable != nil {
		t.Errorf("with a locator: %q", l.Undeliverable)
	}
}

func TestPeerPortAdmitsOnlyTheCurrentHostsOfReplicas(t *testing.T) {
	in := &instance{Launch: &Launch{service: iceconfig.Service{Replica: &iceconfig.Replica{}}}}
	in.Config.Join = []string{"192.0.2.1:1", "192.0.2.1:2", "127.0.0.1:1", "A" + adapterSuffix}
	hosts := in.hooks().PeerHosts(hclog.NewNullLogger())
	in.hosts.learn(t.Context(), "A"+adapterSuffix, "192.0.2.2:1")
	in.hosts.learn(t.Context(), "A"+adapterSuffix, "192.0.2.3:1")
	in.hosts.learn(t.Context(), "A"+adapterSuffix, ":1")
	for ip, want := range map[string]bool{"::ffff:192.0.2.1": true, "192.0.2.2": false, "192.0.2.3": true, "::1": true} {
		if hosts.Admits(netip.MustParseAddr(ip)) != want {
			t.Errorf("%s: want %t", ip, want)
		}
	}
	if got := fmt.Sprint(hosts.Ranges()); got != "[192.0.2.1/32 192.0.2.3/32]" {
		t.Errorf("got the ranges %s", got)
	}
}
