package credentials

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/transport/certs"
)

func TestReportedExpiryFollowsARenewalOnAnyNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		keepers := map[string]*Keeper{}
		s := startSite(t, func(n *node, k *Keeper) { keepers[n.id] = k })
		k := keepers["n2"]
		s.present(s.ca.Client("b", fsm.RoleRead, 10*time.Second))
		if client, subscription := k.Ends(); time.Until(client) != 10*time.Second || time.Until(subscription) != time.Minute {
			t.Errorf("the ends are %v and %v", client, subscription)
		}
		if got := k.Warnings(); len(got) != 2 || !strings.Contains(got[0], "Ice subscriptions") || !strings.Contains(got[1], "cert:b") {
			t.Errorf("warnings = %q", got)
		}
		later := time.Now().Add(time.Hour)
		renewed := testca.Presented(s.ca.Client("a", fsm.RoleRead, time.Hour))
		if _, err := s.nodes["n3"].source.Identify(renewed, netip.Addr{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(learnEvery + time.Second)
		if client, subscription := k.Ends(); !client.Equal(later) || !subscription.Equal(later) {
			t.Errorf("after the renewal of a and the expiry of b, the ends are %v and %v", client, subscription)
		}
		for i := range 2 * maxWarnings {
			s.present(s.ca.Client(fmt.Sprint("c", i), fsm.RoleRead, time.Hour))
		}
		if got := k.Warnings(); len(got) != maxWarnings+2 {
			t.Errorf("with many clients, warnings = %q", got)
		}
	})
}

func TestListHasASubscriptionsCertificateWhileItsNodeIsDown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		keepers := map[string]*Keeper{}
		s := startSite(t, func(n *node, k *Keeper) { keepers[n.id] = k })
		s.nodes["n2"].down.Store(true)
		got := keepers["n1"].List(t.Context(), s.View())
		if len(got.Certificates) != 1 || got.Certificates[0].Subscriptions != 1 || !slices.Equal(got.Missing, []string{"n2"}) {
			t.Errorf("got %+v", got)
		}
	})
}

func TestOnlyANearExpiryGetsAWarning(t *testing.T) {
	limit := time.Now().Add(certs.WarnBefore).Unix()
	if got := (expiries{"near": limit - 1, "far": limit + 3600}).soon(); !slices.Equal(got, []string{"near"}) {
		t.Errorf("got %q", got)
	}
}
