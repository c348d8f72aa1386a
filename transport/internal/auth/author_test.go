package auth

import (
	"net/netip"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
)

func TestAuthorDependsOnWhatItsDecisionDependsOn(t *testing.T) {
	table := func(pattern string, revoked ...access.Revocation) *access.Table {
		grants, _ := access.NewTable([]access.Grant{{Who: "10.0.0.0/8", Manage: []string{pattern}}})
		grants, _ = grants.WithPolicy(access.Policy{Revoked: revoked})
		return grants
	}
	type view = fsm.View
	tokens := []fsm.Token{{Name: "t", Role: fsm.RoleOperate, Hash: fsm.HashToken("s")}}
	admin := []fsm.Token{{Name: "t", Role: fsm.RoleCluster, Hash: fsm.HashToken("s")}}
	denying, _ := table("a").WithPolicy(access.Policy{Deny: true})
	reader := &certs.Holder{Principal: "cert:c", Role: fsm.RoleRead,
		Credential: topics.Credential{ID: "c1", Issued: 10, Ends: time.Now().Add(time.Hour).Unix()}}
	for name, c := range map[string]struct {
		ice                   bool
		credentials           Credentials
		before, same, changed view
	}{
		"token":         {false, Credentials{Token: new("s")}, view{Tokens: tokens}, view{Tokens: tokens, Grants: table("a")}, view{}},
		"administrator": {false, Credentials{Token: new("s")}, view{Tokens: admin}, view{Tokens: admin, Grants: denying}, view{}},
		"open cluster":  {false, Credentials{}, view{}, view{}, view{Tokens: tokens}},
		"range":         {true, Credentials{}, view{Grants: table("a")}, view{Tokens: tokens, Grants: table("a")}, view{Grants: table("b")}},
		"low role":      {true, Credentials{Certificate: reader}, view{}, view{Tokens: tokens, Grants: table("a")}, view{Grants: denying}},
		"certificate": {true, Credentials{Certificate: reader}, view{Grants: table("a")},
			view{Grants: table("b", access.RevocationOfName("cert:c", 10, nil))},
			view{Grants: table("a", access.Revocation{ID: "c1"})}},
	} {
		c.credentials.Addr = netip.MustParseAddr("10.0.0.1")
		author := *(&Authorizer{Optional: c.ice}).Decide(&c.before, c.credentials).author()
		if c.same.AccessOf(author) != author.Access || c.changed.AccessOf(author) == author.Access {
			t.Errorf("%s: the author %+v follows the wrong changes", name, author)
		}
	}
}
