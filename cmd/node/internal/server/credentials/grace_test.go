package credentials

import (
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/absence"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/certs"
)

const (
	testKeep = time.Minute
	week     = 7 * 24 * time.Hour
)

// startDurableSite returns a site whose topic is durable. Its subscriber is cert:d, of which no node has seen a certificate.
func startDurableSite(t *testing.T, changes ...func(*node, *Keeper)) *site {
	return startSite(t, changes...).makeDurable()
}

func (s *site) makeDurable() *site {
	s.do(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "t", Durable: true, Keep: testKeep}})

	sub := s.View().Graph.Topic("t").Subscriptions[0]
	s.do(fsm.Unsubscribe{Topic: "t", Identity: sub.Identity})
	s.do(fsm.Subscribe{Topic: "t", Subscription: topics.Subscription{Owner: "cert:d", Proxy: sub.Proxy, Credentials: sub.Credentials}})
	return s
}

// setCredentials replaces the certificates of the subscription.
func (s *site) setCredentials(all ...topics.Credential) {
	sub := s.View().Graph.Topic("t").Subscriptions[0]
	sub.Credentials = all
	s.do(fsm.Resubscribe{Topic: "t", Subscription: sub})
}

// expiredCredential returns a certificate of the site's CA that ended some time ago. The keepers cannot tell the arrival of
// one from a jump of all clocks, or from a start after a long stop.
func (s *site) expiredCredential(ago time.Duration) topics.Credential {
	c := s.View().Graph.Topic("t").Subscriptions[0].Credentials[0]
	c.Ends = time.Now().Add(-ago).Unix()
	return c
}

// expireCA moves the subscription to a CA that has expired, and that the CA file of every node has.
func (s *site) expireCA() {
	a, err := certs.NewAuthority("demo", time.Now(), 2*time.Second)
	if err != nil {
		s.t.Fatal(err)
	}
	ca := testca.From(s.t, a)
	for _, n := range s.nodes {
		n.trust(s.ca, ca)
	}
	c := s.present(ca.Client("a", fsm.RoleRead, time.Second)).Credential
	c.Ends = time.Now().Add(week).Unix()
	s.setCredentials(c)
	time.Sleep(2 * time.Second)
}

func TestDurableSubscriptionWaitsForKeepOfRunningTime(t *testing.T) {
	for name, story := range map[string]func(*site){
		"expired long ago": func(s *site) {
			s.setCredentials(s.expiredCredential(2*week), s.expiredCredential(week))
			before := len(s.Proposals())
			s.after(time.Second, "withheld")
			s.after(testKeep-2*time.Second, "withheld")
			if n := len(s.Proposals()) - before; n > 0 {
				s.t.Errorf("%d proposals while it waited", n)
			}
			s.after(3*time.Second, "removed")
		},
		"is asked for a renewal": func(s *site) {
			s.setCredentials(s.expiredCredential(week))
			s.after(8*time.Second, "withheld")
			s.serving.Store(new(s.ca.Client("d", fsm.RoleRead, time.Hour)))
			s.after(askEvery+time.Second, "receiving")
		},
		"lapses twice, on nodes that have run for longer than Keep": func(s *site) {
			valid := s.present(s.ca.Client("c", fsm.RoleRead, time.Hour)).Credential
			for range 2 {
				s.setCredentials(valid)
				s.after(2*testKeep, "receiving")
				s.setCredentials(s.expiredCredential(week))
				s.after(testKeep-time.Second, "withheld")
			}
		},
		"has a policy without a limit": func(s *site) {
			s.do(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "t", Durable: true}})
			s.setCredentials(s.expiredCredential(week))
			s.after(fsm.DefaultKeep-time.Second, "withheld")
			s.after(3*time.Second, "removed")
		},
		"has an expired CA": func(s *site) {
			s.expireCA()
			s.after(testKeep-time.Second, "withheld")
			s.after(3*time.Second, "removed")
		},
		"does not wait if its CA is taken out of the file": func(s *site) {
			s.setCredentials(s.expiredCredential(week))
			s.after(time.Second, "withheld")
			for _, n := range s.nodes {
				n.trust(s.other)
			}
			s.after(time.Second, "removed")
		},
		"has a later certificate of a CA that is not in the file": func(s *site) {
			foreign := topics.Credential{Ends: time.Now().Add(week).Unix(), Authorities: []string{"gone"}}
			s.setCredentials(s.expiredCredential(week), foreign)
			s.after(testKeep-time.Second, "withheld")
		},
		"does not wait if it is revoked": func(s *site) {
			c := s.expiredCredential(week)
			s.setCredentials(c)
			s.after(time.Second, "withheld")
			op := fsm.RevokeCertificate{Now: time.Now().Unix()}
			op.Certificate.ID = c.ID
			s.do(op)
			s.after(0, "removed")
		},
	} {
		t.Run(name, func(t *testing.T) { virtual.Test(t, func(t *testing.T) { story(startDurableSite(t)) }) })
	}
}

// addOrdinary subscribes to a topic without a policy, and returns a function that reports whether the subscription exists.
func (s *site) addOrdinary(topic string, c topics.Credential) (exists func() bool) {
	s.do(fsm.CreateTopic{Name: topic})
	proxy := s.View().Graph.Topic("t").Subscriptions[0].Proxy
	s.do(fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Owner: "cert:b", Proxy: proxy, Credentials: []topics.Credential{c}}})
	return func() bool { return len(s.View().Graph.Topic(topic).Subscriptions) > 0 }
}

func TestWaitingSubscriptionOutlastsTheRemovalOfOthers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startDurableSite(t)
		s.setCredentials(s.expiredCredential(week))
		hasExpired := s.addOrdinary("expired", s.expiredCredential(week-testKeep/2))
		hasForeign := s.addOrdinary("foreign", topics.Credential{Ends: time.Now().Add(week).Unix(), Authorities: []string{"gone"}})

		s.after(time.Second, "withheld")
		if hasExpired() || hasForeign() {
			t.Errorf("still subscribed: with an expired certificate %t, with a removed CA %t", hasExpired(), hasForeign())
		}
	})
}

func TestAbsenceOfTheNodesDoesNotCountTowardsKeep(t *testing.T) {
	absence.Each(t, func(t *testing.T, away *absence.Node) {
		s := startDurableSite(t, func(_ *node, k *Keeper) { k.Presence = away.Watch })
		s.setCredentials(s.expiredCredential(week))
		s.after(time.Second, "withheld")

		away.Leave(2 * testKeep)
		s.after(3*testKeep-2*time.Second, "withheld")
		s.after(6*time.Second, "removed")
	})
}

// lagging is a node whose replica stays at a view.
type lagging struct {
	*node
	view *atomic.Pointer[fsm.View]
}

func (l lagging) View() *fsm.View {
	if v := l.view.Load(); v != nil {
		return v
	}
	return l.node.View()
}

func TestLaggingNodeSparesTheDurableSubscriptionThatItHasNotSeenLapse(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var old atomic.Pointer[fsm.View]
		s := startDurableSite(t, func(n *node, k *Keeper) {
			if n.id == "n2" {
				k.Cluster = lagging{n, &old}
			}
		})
		s.addOrdinary("ordinary", s.expiredCredential(-5*time.Second))
		old.Store(s.View())

		s.setCredentials(s.expiredCredential(week))
		s.after(10*time.Second, "withheld")
	})
}
