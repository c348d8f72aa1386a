package auth

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
)

func newGroup(t *testing.T) (g *fakecluster.Cluster, do func(...fsm.Op)) {
	g = fakecluster.New(fsm.New(fsm.Config{}))
	do = func(ops ...fsm.Op) {
		t.Helper()
		for _, op := range ops {
			if _, err := g.Commit(op); err != nil {
				t.Fatal(err)
			}
		}
	}
	do(fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion})
	return g, do
}

// token adds a token whose secret is its name.
func token(name string, role fsm.Role, ends int64) fsm.Op {
	return fsm.SetToken{Token: fsm.Token{Name: name, Role: role, Hash: fsm.HashToken(name), Ends: ends}}
}

func grant(who string, p ...string) fsm.Op {
	return fsm.SetGrant{Grant: access.Grant{Who: who, Publish: p, Subscribe: p, Manage: p}}
}

// describe returns the name, the role, the first letters of the actions permitted on the topic a, and the error.
func describe(d *Decision) string {
	may := ""
	for _, a := range []access.Action{access.Publish, access.Subscribe, access.Manage} {
		if d.Permissions.Allows(a, "a") {
			may += string(a[0])
		}
	}
	return fmt.Sprintf("%s/%s/%s/%v", d.Client.Name, d.Role, may, d.Err)
}

func TestDecide(t *testing.T) {
	later := time.Now().Add(time.Hour)
	cert := func(role fsm.Role) Credentials {
		return Credentials{Certificate: &certs.Holder{Principal: "cert:c", Role: role, Credential: topics.Credential{ID: "id", Ends: later.Unix()}}}
	}
	plain, secure, ice := &Authorizer{}, &Authorizer{TLS: true}, &Authorizer{Optional: true}
	secret, named := Credentials{Token: new("t"), Certificate: cert(fsm.RoleCluster).Certificate}, Credentials{Principal: "token:t"}
	revokeName := func(who string, spared ...string) []fsm.Op {
		return []fsm.Op{fsm.RevokeCertificate{Certificate: access.RevocationOfName(who, 1, spared)}}
	}
	inRange := cert(fsm.RoleRead)
	inRange.Addr = netip.MustParseAddr("10.0.0.1")
	deny, reader := fsm.SetAccessDefault{Deny: true}, token("t", fsm.RoleRead, 0)
	for i, c := range []struct {
		by          *Authorizer
		credentials Credentials
		ops         []fsm.Op
		want        string
	}{
		{plain, secret, nil, "/cluster/psm/<nil>"},
		{plain, Credentials{}, []fsm.Op{grant("anonymous")}, "/cluster//<nil>"},
		{plain, Credentials{}, []fsm.Op{reader}, "//psm/<nil>"},
		{plain, secret, []fsm.Op{reader}, "token:t/read/psm/<nil>"},
		{plain, secret, []fsm.Op{reader, deny}, "token:t/read//<nil>"},
		{plain, secret, []fsm.Op{reader, deny, grant("token:t", "a")}, "token:t/read/psm/<nil>"},
		{plain, secret, []fsm.Op{token("t", fsm.RoleCluster, 1)}, "token:t///the token t expired"},
		{plain, named, []fsm.Op{reader}, "token:t/read/psm/<nil>"},
		{plain, named, []fsm.Op{token("t", "", later.UnixNano()), token("u", fsm.RoleRead, 0)}, `///"t": no such token`},
		{secure, secret, nil, "///unknown token: this node has no access tokens yet"},
		{secure, secret, []fsm.Op{token("t", "", later.UnixNano())}, "///unknown token"},
		{secure, secret, []fsm.Op{reader}, "token:t/read/psm/<nil>"},
		{secure, cert(fsm.RoleCluster), []fsm.Op{deny}, "cert:c/cluster/psm/<nil>"},
		{secure, cert(fsm.RoleCluster), []fsm.Op{grant("cert:c")}, "cert:c/cluster//<nil>"},
		{secure, cert(fsm.RoleOperate), []fsm.Op{deny}, "cert:c/operate//<nil>"},
		{secure, cert(fsm.RoleRead), revokeName("cert:c"), "cert:c///the certificate id of cert:c is revoked, because"},
		{secure, cert(fsm.RoleRead), revokeName("cert:c", "id"), "cert:c/read/psm/<nil>"},
		{secure, cert(fsm.RoleRead), revokeName("cert:other"), "cert:c/read/psm/<nil>"},
		{plain, Credentials{}, []fsm.Op{deny}, "/cluster//<nil>"},
		{secure, Credentials{}, nil, "//psm/<nil>"},
		{secure, cert(""), nil, "cert:c///the certificate names no"},
		{ice, Credentials{}, nil, "//psm/<nil>"},
		{ice, Credentials{}, []fsm.Op{deny}, "///<nil>"},
		{ice, Credentials{Principal: "cluster:w"}, []fsm.Op{deny}, "cluster:w///<nil>"},
		{ice, cert(""), []fsm.Op{grant("anonymous")}, "cert:c//psm/<nil>"},
		{ice, cert(fsm.RoleRead), nil, "cert:c/read/s/<nil>"},
		{ice, cert(fsm.RolePublish), nil, "cert:c/publish/ps/<nil>"},
		{ice, cert(fsm.RoleOperate), nil, "cert:c/operate/psm/<nil>"},
		{ice, cert(fsm.RoleRead), []fsm.Op{grant("anonymous")}, "cert:c/read/s/<nil>"},
		{ice, inRange, []fsm.Op{grant("10.0.0.0/8")}, "cert:c/read/s/<nil>"},
		{ice, cert(fsm.RolePublish), []fsm.Op{grant("cert:c", "a")}, "cert:c/publish/ps/<nil>"},
		{ice, cert(fsm.RoleOperate), []fsm.Op{grant("cert:c", "a")}, "cert:c/operate/psm/<nil>"},
	} {
		g, do := newGroup(t)
		do(c.ops...)
		if got := describe(c.by.Decide(g.View(), c.credentials)); !strings.HasPrefix(got, c.want) {
			t.Errorf("row %d: got %s, want %s", i, got, c.want)
		}
	}
}

func TestIdleSessionLosesAccessWithItsCredentials(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, do := newGroup(t)
		brief, _ := certs.NewAuthority("demo", time.Now(), 2*time.Minute)
		ca, old := testca.From(t, brief), testca.New(t, "demo")
		source, trust := testca.Trust(t, ca, old)
		a := &Authorizer{Cluster: g, Certificates: source}
		do(token("brief", fsm.RoleRead, time.Now().Add(90*time.Second).UnixNano()), token("gone", fsm.RoleRead, 0))
		with := func(c tls.Certificate) *Session { return a.Open(Credentials{}, testca.Presented(c)) }
		stolen, lasting := ca.Client("c", fsm.RoleRead, time.Minute), *ca.Cert
		lasting.NotAfter = lasting.NotAfter.Add(time.Hour) // lets a certificate outlive the CA's file
		ca.Cert = &lasting
		steps := []struct {
			session *Session
			event   func()
			want    string
		}{
			{with(testca.New(t, "demo").Client("c", fsm.RoleRead, time.Hour)), func() {}, "unknown authority"},
			{a.Open(Credentials{Token: new("gone")}, &tls.ConnectionState{}), func() { do(fsm.DropToken{Name: "gone"}) }, "unknown token"},
			{with(stolen), func() { do(fsm.RevokeCertificate{Certificate: access.Revocation{ID: certs.ID(stolen.Leaf)}}) }, "is revoked"},
			{with(old.Client("c", fsm.RoleRead, time.Hour)), func() { trust(ca); time.Sleep(time.Second) }, "no longer trusted"},
			{a.Open(Credentials{Token: new("brief")}, nil), func() { time.Sleep(89 * time.Second) }, "brief expired"},
			{with(ca.Client("c", fsm.RoleRead, 91*time.Second)), func() { time.Sleep(time.Second) }, "certificate expired"},
			{with(ca.Client("c", fsm.RoleRead, time.Hour)), func() { time.Sleep(29 * time.Second) }, "CA expired"},
		}
		var calls atomic.Int32
		steps[6].session.Watch(func(*Decision) { calls.Add(1) })() // the goroutine has to start again
		told := make([]atomic.Pointer[Decision], len(steps))
		for i, s := range steps {
			defer s.session.Watch(told[i].Store)()
			virtual.Wait()
		}
		steps[6].session.Watch(func(*Decision) { calls.Add(1) })() // the others go on
		calls.Store(0)
		for i, step := range steps {
			step.event()
			virtual.Wait()
			for j, s := range steps {
				err := s.session.CheckPublish("a")
				if lost := j <= i; (told[j].Load().Err != nil) != lost || strings.Contains(fmt.Sprint(err), s.want) != lost {
					t.Errorf("after %q, the session for %q was told %v, and publishing gives %v", step.want, s.want, told[j].Load().Err, err)
				}
			}
		}
		if calls.Load() != 0 {
			t.Error("a watch was called after it ended")
		}
	})
}

func TestRememberedPermissionsFollowTheGrant(t *testing.T) {
	g, do := newGroup(t)
	a, host := &Authorizer{Cluster: g, Optional: true}, netip.MustParseAddr("10.0.0.1")
	byTopic, bySubject := a.Anonymous(nil, host), a.Anonymous(nil, host)
	const who = "10.0.0.1/32"
	for _, step := range []struct {
		op   fsm.Op
		want string
	}{{grant(who, "a"), "aaa"}, {grant(who, "b"), "bb"}, {grant(who, "a", "b"), "aabba"}, {grant(who, "a"), "aaa"},
		{fsm.DropGrant{Who: who}, "aabba"}, {fsm.SetAccessDefault{Deny: true}, ""}, {grant(who, ">"), "aabba"}} {
		do(step.op)
		d, got := bySubject.Current(), [2]string{}
		for _, name := range strings.Split("aabba", "") {
			if byTopic.CheckPublish(name) == nil {
				got[0] += name
			}
			if bySubject.MayPublishSubject([]byte(name)) {
				got[1] += name
			}
		}
		if got != [2]string{step.want, step.want} || bySubject.Current() != d {
			t.Errorf("after %+v: permitted %q, want %q and an unchanged decision", step.op, got, step.want)
		}
	}
	for i := range 3 * maxPermitted {
		if err := bySubject.CheckPublish(fmt.Sprint(i)); err != nil || len(bySubject.permitted.topics) > maxPermitted {
			t.Fatalf("%v, with %d topics remembered", err, len(bySubject.permitted.topics))
		}
	}
	if a.Anonymous(byTopic, host) != byTopic || a.Anonymous(byTopic, host.Next()).CheckPublish("a") == nil {
		t.Error("a session must be reused for its address, and for no other")
	}
	verified := testca.Presented(testca.New(t, "demo").Client("c", fsm.RoleCluster, time.Hour))
	if got := describe(a.Open(Credentials{}, verified).Current()); got != "cert:c/cluster/psm/<nil>" {
		t.Errorf("a certificate that the caller verified: %s", got)
	}
}

func TestSessionRemembersOnlyWhatItsDecisionPermitted(t *testing.T) {
	g, do := newGroup(t)
	s := (&Authorizer{Cluster: g, Optional: true}).Open(Credentials{}, nil)
	may := func(topics ...string) (permitted string) {
		for _, topic := range topics {
			if s.CheckPublish(topic) == nil {
				permitted += "(" + topic + ")"
			}
		}
		return permitted
	}
	if may("a") != "(a)" || !s.MayPublishSubject([]byte("a")) || s.permitted.by != nil {
		t.Error("a client without a grant needs no memory")
	}
	do(grant("anonymous", "a", "b", "c"))
	may("c")
	do(grant("anonymous", "a", "b"))
	may("a", "b")
	// While the decision permits nothing, only what is remembered passes.
	d := s.Current()
	granted, none := d.Permissions, closed.Of(access.Anonymous)
	if d.Permissions = none; may("a", "b", "c") != "(a)(b)" || s.Current() != d {
		t.Errorf("remembered %s", may("a", "b", "c"))
	}
	d.Permissions = granted
	s.MayPublishSubject([]byte("a"))
	if d.Permissions = none; !s.MayPublishSubject([]byte("a")) || may("") != "" {
		t.Error("only the latest subject must be remembered")
	}
}

// slowGroup takes a second to provide its channel.
type slowGroup struct{ Cluster }

func (g slowGroup) Changed() <-chan struct{} {
	time.Sleep(time.Second)
	return g.Cluster.Changed()
}

func TestWatchIgnoresOtherChangesAndLeavesNothingRunning(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, do := newGroup(t)
		do(token("t", fsm.RoleRead, time.Now().Add(time.Hour).UnixNano()))
		a := &Authorizer{Cluster: slowGroup{g}}
		if refused := a.Open(Credentials{Token: new("wrong")}, nil); refused.last.Load() != refused.Current() {
			t.Error("a refusal is decided again")
		}
		var calls atomic.Int32
		stop := a.Open(Credentials{Token: new("t")}, nil).Watch(func(*Decision) { calls.Add(1) })
		time.Sleep(2 * time.Second)
		w, before, began := slices.Collect(maps.Keys(a.watchers.all))[0], calls.Load(), time.Now()
		do(fsm.CreateTopic{Name: "a"})
		time.Sleep(2 * time.Second)
		do(fsm.CreateTopic{Name: "b"})
		virtual.Wait()
		stop()
		if armed := w.expiry.Stop(); armed || calls.Load() != before || time.Since(began) != 3*time.Second {
			t.Errorf("timer armed: %t; %d more calls; stopped after %v", armed, calls.Load()-before, time.Since(began))
		}
	})
}

func TestRevokedCertificateCountsOnlyWhereItMayBeRevoked(t *testing.T) {
	g, do := newGroup(t)
	id := strings.Repeat("a", 32)
	do(fsm.RevokeCertificate{Certificate: access.Revocation{ID: id}})
	holder := &certs.Holder{Principal: "cert:c", Role: fsm.RoleRead, Credential: topics.Credential{ID: id, Ends: time.Now().Add(time.Hour).Unix()}}
	for may, want := range map[bool]string{false: "cert:c///the certificate " + id + " of cert:c is revoked", true: "cert:c/read/psm/<nil>"} {
		d := (&Authorizer{TLS: true}).Decide(g.View(), Credentials{Certificate: holder, MayBeRevoked: may})
		if got := describe(d); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
