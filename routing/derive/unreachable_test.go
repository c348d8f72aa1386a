package derive_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"floe/routing"
	"floe/routing/derive"
)

func unreachable(endpoints ...string) derive.Change {
	return derive.Change{Kind: derive.SetUnreachable, Endpoints: endpoints}
}

func TestUnreachableReceiverGetsNoCopyWhileAnotherIsReachable(t *testing.T) {
	instance := func(host string) derive.Instance {
		return derive.Instance{IP: host, Port: 4560, Rx: []string{"RIC_CONTROL_ACK", "RIC_HEALTH_CHECK_REQ"}, Policies: []int32{8}}
	}
	subscribers := func(id int32, endpoints ...string) derive.Change {
		return derive.Change{Kind: derive.SetSubscription, SubID: id, Endpoints: endpoints}
	}
	f, _, err := facts(t, setComponents()).WithExceptions().WithSharedAnswers()
	if err != nil {
		t.Fatal(err)
	}
	f = after(t, f, setXApps(xapp("a", instance("a")), xapp("b", instance("b"))),
		subscribers(1, "b:4560", "c:4560"), subscribers(2, "d:4560"),
		derive.Change{Kind: derive.PutE2T, E2T: "e:4560"}, derive.Change{Kind: derive.PutE2T, E2T: "f:4560"}, unreachable("f:4560", "b:4560"))
	if got := fmt.Sprint(f.SharedReceivers()); got != "[a:4560 b:4560 c:4560 d:4560 e:4560 f:4560]" {
		t.Errorf("shared receivers: %s", got)
	}
	// A shared answer, an answer for the last xApp, a message between xApps, a policy, an indication and a keep-alive.
	keys := [][2]int32{{12041, -1}, {12042, -1}, {100, -1}, {20010, 8}, {12050, 1}, {1101, -1}}
	for _, c := range []struct {
		change derive.Change
		want   string
	}{
		{subscribers(1, "b:4560", "c:4560", "d:4560"), "a a a a cd e"},
		{unreachable("b:4560", "c:4560"), "a a a a ef"},
		{unreachable(), "ab b ab ab bc ef"},
		{unreachable("a:4560", "b:4560"), "ab b ab ab c ef"},
		{subscribers(2, "b:4560", "d:4560"), "ab b ab ab bc e"},
		{derive.Change{Kind: derive.Register, Endpoint: "b:4560"}, "ab b ab ab bc e"},
		{derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "b:4560"}, "ab b ab ab bc e"},
		{derive.Change{Kind: derive.PutE2T, E2T: "f:4560"}, "a a a a c ef"},
		{derive.Change{Kind: derive.Associate, E2T: "f:4560", RANs: []string{"g"}}, "a a a a c ef"},
	} {
		var got []string
		for _, key := range keys {
			for _, e := range after(t, f, c.change).State().Table.Entries(routing.Key{MType: key[0], SubID: key[1]}) {
				got = append(got, strings.ReplaceAll(strings.Join(slices.Concat(e.Groups...), ""), ":4560", ""))
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("after %+v: %s, want %s", c.change, got, c.want)
		}
	}
}

func TestXAppWithAnInvalidAddressIsNoReceiver(t *testing.T) {
	instances := []derive.Instance{{IP: "a", Port: 4560}, {IP: "b"}}
	f := facts(t, setXApps(derive.XApp{Name: "x", Instances: instances}))
	if got := fmt.Sprint(f.XAppEndpoints(), f.SharedReceivers()); got != "[a:4560] []" {
		t.Errorf("xApps and shared receivers: %s", got)
	}
}

func TestRoutesWithUnreachableReceiversMatchTheirImport(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	endpoints := []string{"a:4560", "b:4560", "c:4560", "e1:1", "e2:1"}
	f := facts(t, setConfig()).WithExceptions()
	for i := range 400 {
		c := randomChange(r)
		if i%4 == 0 {
			c = unreachable(endpoints[r.IntN(5)], endpoints[r.IntN(5)])
		}
		f = after(t, f, c)
		imported, err := derive.Import(f.Export())
		if err != nil || imported.State().Digest() != f.State().Digest() {
			t.Fatalf("step %d, %+v: the import differs: %v", i, c, err)
		}
	}
}
