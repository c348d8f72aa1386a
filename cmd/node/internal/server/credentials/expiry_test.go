package credentials

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/certs"
)

func TestCredentialsInUseGetAWarningInTheirLastQuarter(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		keepers := map[string]*Keeper{}
		s := startSite(t, func(n *node, k *Keeper) { keepers[n.id] = k })
		k := keepers["n2"]
		connect := func(name string, life time.Duration) (release func()) {
			h, err := k.Ice.Identify(testca.Presented(s.ca.Client(name, fsm.RoleRead, life)), netip.Addr{})
			if err != nil {
				t.Fatal(err)
			}
			return k.Ice.Use(&h)
		}
		expect := func(after time.Duration, want ...string) {
			t.Helper()
			time.Sleep(after)
			if got := k.Warnings(); !slices.EqualFunc(got, want, strings.Contains) {
				t.Errorf("warnings = %q, want %q", got, want)
			}
		}
		token := fsm.Token{Name: "ci", Role: fsm.RoleRead, Hash: fsm.HashToken("s"),
			Made: time.Now().UnixNano(), Ends: time.Now().Add(time.Minute).UnixNano()}
		if _, err := k.propose(t.Context(), fsm.SetToken{Token: token}); err != nil {
			t.Fatal(err)
		}
		disconnect := connect("b", time.Minute)
		expect(45 * time.Second)
		expect(time.Second, "Ice subscriptions", "cert:b is valid until", "the token ci")
		if client, subscription, token := k.EndsIfDue(); time.Until(client) != 14*time.Second || subscription != client || token != client {
			t.Errorf("the ends are %v, %v and %v", client, subscription, token)
		}
		connect("a", time.Hour)
		connect("b", time.Hour) // another replica of that name
		expect(time.Second, "cert:b", "the token ci")
		expect(time.Minute, "cert:b expired")
		disconnect()
		expect(0)
		for i := range 2 * maxWarnings {
			connect(fmt.Sprint("c", i), time.Minute)
		}
		expect(50*time.Second, "c0", "c1", "c2", "c3", "c4", "more certificates expire soon (5)")
	})
}

func TestFormerSecretGetsAWarningUntilItIsRetired(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var k *Keeper
		startSite(t, func(_ *node, keeper *Keeper) { k = keeper })
		expect := func(op fsm.Op, after time.Duration, want ...string) {
			t.Helper()
			if _, err := k.propose(t.Context(), op); err != nil {
				t.Fatal(err)
			}
			time.Sleep(after)
			got := slices.DeleteFunc(k.Warnings(), func(w string) bool { return !strings.Contains(w, "token") })
			if _, _, due := k.EndsIfDue(); !slices.EqualFunc(got, want, strings.Contains) || due.IsZero() != (len(want) == 0) {
				t.Errorf("after %T: due at %v, warnings = %q, want %q", op, due, got, want)
			}
		}
		in := func(d time.Duration) int64 { return time.Now().Add(d).UnixNano() }
		expect(fsm.SetToken{Token: fsm.Token{Name: "ci", Role: fsm.RoleRead, Hash: fsm.HashToken("old"), Made: in(0), Ends: in(time.Minute)}},
			50*time.Second, "floe token renew")
		expect(fsm.RenewToken{Name: "ci", Secret: fsm.Secret{Hash: fsm.HashToken("new"), Made: in(0), Ends: in(time.Minute)}},
			time.Second, "a former secret of the token ci")
		expect(fsm.RetireSecrets{Name: "ci"}, time.Second)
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

func TestLongLivedCertificateGetsAWarningOnly14DaysAhead(t *testing.T) {
	limit := time.Now().Add(certs.WarnBefore).Unix()
	all := expiries{expiryOf("far", topics.Credential{Ends: limit + 3600}), expiryOf("near", topics.Credential{Ends: limit - 1})}
	if got := all.due(); !slices.Equal(got, all[1:]) {
		t.Errorf("got %v", got)
	}
}

func TestClientGetsAWarningIfAnIntermediateThatItNeedsExpiresFirst(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var k *Keeper
		startSite(t, func(_ *node, keeper *Keeper) { k = keeper })
		const day = 24 * time.Hour
		endsIn := func(left time.Duration) *x509.Certificate {
			return &x509.Certificate{Subject: pkix.Name{CommonName: "app"}, NotBefore: time.Now().Add(-100 * day), NotAfter: time.Now().Add(left)}
		}
		leaf, ending, renewed, root := endsIn(90*day), endsIn(day), endsIn(50*day), endsIn(900*day)
		type chains = [][]*x509.Certificate
		for name, test := range map[string]struct {
			chains chains
			want   []string
		}{
			"issuer ends first":     {chains{{leaf, ending, root}}, []string{"an intermediate CA of cert:app is valid until"}},
			"its issuer ends first": {chains{{leaf, renewed, ending, root}}, []string{"an intermediate CA of cert:app"}},
			"leaf ends first":       {chains{{ending, endsIn(2 * day), root}}, []string{"the certificate of cert:app"}},
			"long-lived issuer":     {chains: chains{{leaf, renewed, root}}},
			"no intermediate":       {chains: chains{{leaf, root}}},
			"beside its renewal":    {chains: chains{{leaf, ending, root}, {leaf, renewed, root}}},
		} {
			presented := test.chains[0][0]
			h := certs.HolderOf(presented, test.chains)
			if h.Ends != presented.NotAfter.Unix() {
				t.Errorf("%s: the credential does not end with its certificate", name)
			}
			disconnect := k.Ice.Use(&h)
			if got := k.Warnings(); !slices.EqualFunc(got, test.want, strings.Contains) {
				t.Errorf("%s: warnings = %q, want %q", name, got, test.want)
			}
			if due, _, _ := k.EndsIfDue(); (due.Unix() == ending.NotAfter.Unix()) != (test.want != nil) {
				t.Errorf("%s: a renewal is due by %v", name, due)
			}
			disconnect()
		}
	})
}
