package transient_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/http/transient"
)

func newService(log io.Writer) *transient.Service {
	logger := hclog.New(&hclog.LoggerOptions{Output: log})
	return &transient.Service{Name: "Bus", Property: "Bus.Transient", PathProperty: "Bus.LMDB.Path", Log: logger}
}

var service = newService(io.Discard)

func TestServiceRefusesExactlyWhatMustOutlastARestart(t *testing.T) {
	grant := access.Grant{Who: "cert:a"}
	for _, c := range []struct {
		name    string
		op      fsm.Op
		refused bool
	}{
		{name: "durable policy", op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, refused: true},
		{name: "token", op: fsm.SetToken{Token: fsm.Token{Name: "a", Role: fsm.RoleRead}}, refused: true},
		{name: "grant", op: fsm.SetGrant{Grant: grant}, refused: true},
		{name: "deny", op: fsm.SetAccessDefault{Deny: true}, refused: true},
		{name: "grant of a script", op: fsm.ChangeAccess{Set: []access.Grant{grant}}, refused: true},
		{name: "deny of a script", op: fsm.ChangeAccess{Default: "deny"}, refused: true},
		{name: "revocation", op: fsm.RevokeCertificate{}, refused: true},
		{name: "topic", op: fsm.CreateTopic{Name: "a"}},
		{name: "link", op: fsm.Link{From: "a", To: "b"}},
		{name: "age limit", op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", MaxAge: time.Second}}},
		{name: "latest values", op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Latest: true}}},
		{name: "join token", op: fsm.SetToken{Token: fsm.Token{Name: "join"}}},
		{name: "allow", op: fsm.SetAccessDefault{}},
		{name: "allow of a script", op: fsm.ChangeAccess{Default: "allow", Drop: []string{"cert:a"}}},
	} {
		for _, op := range []fsm.Op{c.op, fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "first"}, c.op}}} {
			err := service.Check(op)
			if errors.Is(err, transient.ErrTransient) != c.refused {
				t.Errorf("%s, as %T: got %v", c.name, op, err)
			}
			if err != nil && !strings.Contains(err.Error(), "Replace Bus.Transient with Bus.LMDB.Path=DIR") {
				t.Errorf("%s: the refusal does not name the way on: %v", c.name, err)
			}
			if err := (*transient.Service)(nil).Check(op); err != nil {
				t.Errorf("%s: a persistent node got %v", c.name, err)
			}
		}
	}
}

func TestServiceRefusesARestoreThatBringsAccessRulesOrDurableTopics(t *testing.T) {
	for _, c := range []struct {
		op      fsm.Op
		refused bool
	}{
		{op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, refused: true},
		{op: fsm.SetGrant{Grant: access.Grant{Who: "cert:a"}}, refused: true},
		{op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Latest: true}}},
		{op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", MaxAge: time.Second}}},
	} {
		after := apitest.NewGroup()
		after.Must(c.op)
		if err := service.CheckRestored(after.View()); errors.Is(err, transient.ErrTransient) != c.refused {
			t.Errorf("%+v: got %v", c.op, err)
		}
		if err := (*transient.Service)(nil).CheckRestored(after.View()); err != nil {
			t.Errorf("%+v: a persistent node got %v", c.op, err)
		}
	}
}

func TestRefusalIsAProblemAndThenAWarning(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := newService(&log)
		expect := func(code finding.Code, lines int) {
			t.Helper()
			found := s.Findings()
			if len(found) != 1 || found[0].Code != code || !strings.Contains(found[0].Text, "refused grants") {
				t.Errorf("got %v, want the code %s", found, code)
			}
			if got := strings.Count(log.String(), "[ERROR]"); got != lines {
				t.Errorf("got %d errors, want %d:\n%s", got, lines, &log)
			}
		}
		refuse := func() { _ = s.Check(fsm.SetGrant{}) }

		if err := s.Check(fsm.Link{From: "a", To: "b"}); err != nil || s.Findings() != nil || (*transient.Service)(nil).Findings() != nil {
			t.Fatalf("an accepted change got %v, and raised %v", err, s.Findings())
		}
		refuse()
		refuse()
		time.Sleep(9 * time.Minute)
		expect(finding.Transient, 1)

		time.Sleep(time.Minute)
		expect(finding.Advice, 1)
		refuse()
		expect(finding.Transient, 2)
	})
}
