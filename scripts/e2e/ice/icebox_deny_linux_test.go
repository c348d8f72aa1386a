package ice

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

func TestDenyKeepsTheSubscribersOfIceBoxInAGrantedNetwork(t *testing.T) {
	needs.Tool(t, "icebox")
	t.Parallel()
	harness.InOwnNetwork(t, func() {
		const count = 3000
		for _, ip := range []string{"10.1.0.1", "10.1.0.50", stranger} {
			harness.RunTool(t, "ip", "address", "add", ip+"/32", "dev", "lo")
		}
		ssl := sslIdentities(t, "app")("app")
		ssl = append(ssl, "--Ice.Default.Protocol=tcp")
		file := boxConfig(t, "10.1.0.1")
		config := slices.Concat(ssl, []string{file})
		service := managerAt("tcp", "10.1.0.1", "9100", ssl...)
		floe := func(args ...string) string {
			return peers.Run(t, floetest.Binary(), append(args, "--ice-config", strings.TrimPrefix(file, "--Ice.Config="))...)
		}

		box := startBox(t, "icebox", config...)
		call(t, service, "create", "T")
		subscribe := func(identity string, args ...string) *peers.Subscriber {
			return peers.Subscribe(t, service, peers.CPP, "T", append(args, "--identity", identity)...)
		}
		granted := map[string]*peers.Subscriber{
			"ordered": subscribe("ordered", "--endpoints", "tcp -h 10.1.0.50", "--mode", "twoway", "--qos", "reliability=ordered"),
			"oneway":  subscribe("oneway", "--endpoints", "tcp -h 10.1.0.50", "--mode", "oneway"),
			"ssl":     subscribe("ssl", "--endpoints", "ssl -h 10.1.0.50"),
			"name":    subscribe("name", "--endpoints", "tcp -h localhost"),
			"second":  subscribe("second", "--endpoints", "tcp -h "+stranger+":tcp -h 10.1.0.50"),
		}
		subscribe("outside", "--endpoints", "tcp -h "+stranger)
		box.Stop()

		startBox(t, floetest.Binary(), config...).Stop() // imports the database
		box = startBox(t, floetest.Binary(), config...)
		token := t.TempDir() + "/root.token"
		floe("token", "add", "root", "--role", "cluster", "--out", token)
		for _, network := range []string{"10.1.0.0/24", "127.0.0.0/8"} {
			floe("access", "grant", network, "--publish", ">", "--subscribe", ">", "--token-file", token)
		}

		publisher := peers.StartPublisher(t, service, peers.CPP, "T", "--count", strconv.Itoa(count), "--rate", "1000")
		granted["ordered"].WaitEvents(100)
		out := floe("access", "default", "deny", "--token-file", token)
		contains(t, out, "unsubscribed outside from T")
		if got := publisher.Result(); got.Acked != count {
			t.Fatalf("published %+v", got)
		}
		for name, s := range granted {
			for i, e := range s.WaitEvents(count) {
				if int(e.Seq) != i {
					t.Fatalf("%s: event %d has the number %d", name, i, e.Seq)
				}
			}
		}

		box.Stop()
		startBox(t, floetest.Binary(), config...)
		peers.Publish(t, service, peers.CPP, "T")
		for _, s := range granted {
			s.WaitEvents(count + 1)
		}
	})
}
