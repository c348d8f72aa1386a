package fsm_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func renewal(name, secret string, made, ends int64) fsm.RenewToken {
	return fsm.RenewToken{Name: name, Secret: fsm.Secret{Hash: fsm.HashToken(secret), Made: made, Ends: ends}}
}

// nodeWithJob has the token "job", whose secret "old" ends at 500, and which has a grant.
func nodeWithJob(t *testing.T) *node {
	n := nodeAt(fsm.Version12)
	n.mustAll(t, fsm.SetToken{Token: token("root", fsm.RoleCluster, "root", 0)},
		fsm.SetToken{Token: token("job", fsm.RolePublish, "old", 500), Grant: &access.Grant{Publish: []string{"a"}}})
	return n
}

// wantSecrets checks which secrets belong to the token "job", with their expiry times.
func wantSecrets(t *testing.T, v *fsm.View, want string) {
	t.Helper()
	got := ""
	for _, secret := range []string{"old", "new", "newer"} {
		if found, ok := v.Token(secret); ok {
			got += fmt.Sprintf("%s:%d ", secret, found.Ends)
			wantEqual(t, "the holder", found.Name+" "+string(found.Role), "job publish")
		}
	}
	wantEqual(t, "the secrets", got, want)
	if v.Grants.Of("token:job") == nil {
		t.Error("the grant is gone")
	}
}

func TestEachSecretOfARenewedTokenKeepsItsExpiryUntilItIsRetired(t *testing.T) {
	n := nodeWithJob(t)
	before := n.View()
	n.mustAll(t, renewal("job", "new", 200, 600), renewal("job", "newer", 300, 0))
	wantSecrets(t, n.View(), "old:500 new:600 newer:0 ")
	wantSecrets(t, restored(t, snapshotOf(t, n.State)).View(), "old:500 new:600 newer:0 ")
	wantEqual(t, "the withdrawals after a renewal", n.View().Access, before.Access)

	renewed := n.View()
	wantEqual(t, "the retired secrets", n.op(fsm.RetireSecrets{Name: "job"}).Count, 2)
	wantSecrets(t, n.View(), "newer:0 ")
	wantSecrets(t, renewed, "old:500 new:600 newer:0 ")
	wantSecrets(t, before, "old:500 ")
	author := fsm.Author{Name: "token:job"}
	author.Access = renewed.AccessOf(author)
	if err := n.View().CheckAuthor(renewed.Index, &author); !errors.Is(err, fsm.ErrOutdated) {
		t.Errorf("a change that a lagging node has permitted: %v", err)
	}
	wantEqual(t, "a second retirement", n.op(fsm.RetireSecrets{Name: "job"}).Count, 0)
}

func TestExpiredTokenIsRenewedWithItsGrant(t *testing.T) {
	n := nodeWithJob(t)
	n.mustAll(t, renewal("job", "new", 500, 900))
	wantSecrets(t, n.View(), "new:900 ")
}

func TestTokenIsNotReplacedWhileAFormerSecretIsValid(t *testing.T) {
	n := nodeWithJob(t)
	n.mustAll(t, renewal("job", "new", 200, 300))
	job, _ := n.View().AccessToken("job")
	if job.Ended(time.Unix(0, 499)) || !job.Ended(time.Unix(0, 500)) {
		t.Error("the token does not end with its last secret")
	}
	other := token("job", fsm.RoleRead, "other", 0)
	other.Made = 400
	if err := n.op(fsm.SetToken{Token: other}).Err(); !errors.Is(err, fsm.ErrTokenExists) {
		t.Errorf("another token of that name: %v", err)
	}
}

func TestInvalidRenewalsAreRefused(t *testing.T) {
	n := nodeWithJob(t)
	n.mustAll(t, fsm.SetToken{Token: token("j", "", "join", 200)}, renewal("root", "root 2", 100, 0))
	for i := range fsm.MaxFormerSecrets {
		n.mustAll(t, renewal("job", fmt.Sprint(i), 100, 0))
	}
	damaged := token("c", fsm.RoleRead, "z", 0)
	damaged.Former = []fsm.Secret{{Hash: []byte{1}}}
	limited := renewal("root", "z", 100, 900)
	limited.By = &fsm.Requester{Name: "token:root"}
	for name, c := range map[string]struct {
		op   fsm.Op
		kind topics.Kind
	}{
		"unknown":                {renewal("z", "z", 100, 0), fsm.ErrNoToken},
		"join token":             {renewal("j", "z", 100, 0), fsm.ErrNoToken},
		"retire unknown":         {fsm.RetireSecrets{Name: "z"}, fsm.ErrNoToken},
		"another's secret":       {renewal("root", "old", 100, 0), fsm.ErrTokenExists},
		"former secret as token": {fsm.SetToken{Token: token("c", fsm.RoleRead, "old", 0)}, fsm.ErrTokenExists},
		"short hash":             {fsm.RenewToken{Name: "root", Secret: fsm.Secret{Hash: []byte{1}}}, fsm.ErrToken},
		"short former hash":      {fsm.SetToken{Token: damaged}, fsm.ErrToken},
		"too many":               {renewal("job", "z", 100, 0), fsm.ErrToken},
		"last administrator":     {limited, fsm.ErrLockout},
	} {
		if err := n.op(c.op).Err(); !errors.Is(err, c.kind) {
			t.Errorf("%s: %v, want %s", name, err, c.kind)
		}
	}
}

func TestFormerSecretsNeedVersion12(t *testing.T) {
	renewed := nodeWithJob(t)
	renewed.mustAll(t, renewal("job", "new", 200, 600))
	job, _ := renewed.View().AccessToken("job")
	old := nodeAt(fsm.Version11)
	for _, op := range []fsm.Op{renewal("job", "z", 1, 0), fsm.RetireSecrets{Name: "job"}, fsm.SetToken{Token: job}, *renewed.View().KeptAccess()} {
		if err := old.op(op).Err(); !errors.Is(err, fsm.ErrVersion) {
			t.Errorf("%T: %v", op, err)
		}
	}

	v, err := old.View().Restored(renewed.View(), fsm.CommitRestore{})
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "the version of an older backup in a directory with former secrets", v.Version, uint32(fsm.Version12))
	wantSecrets(t, v, "old:500 new:600 ")
}
