package transient_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics/access"
	"floe/transport/http/transient"
)

var service = &transient.Service{Name: "Bus", Property: "Bus.Transient", PathProperty: "Bus.LMDB.Path"}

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
