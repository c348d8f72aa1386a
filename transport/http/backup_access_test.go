package http_test

import (
	"bytes"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/transport/http/backup"
)

func TestOnlyAnAdministratorsBackupHasTokensAndGrants(t *testing.T) {
	w, _ := actionFixture(t, nil)
	for token, want := range map[string]bool{"root": true, "operator": false} {
		header, content, err := backup.Content(w.Send(t, "GET", "/v1/backup", "", "Authorization", "Bearer "+token).Body.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		other := apitest.NewGroup()
		other.Must(fsm.StageRestore{Data: content}, fsm.CommitRestore{Parts: 1, Access: true})
		if v := other.View(); header.Access != want || v.HasRights() != want || (v.Grants.Len() > 0) != want {
			t.Errorf("%s: %d tokens, %d grants, header %+v", token, len(v.Tokens), v.Grants.Len(), header)
		}
	}
}

func TestRestoreTakesTheAccessOfACompleteBackupUnlessTheTargetHasItsOwn(t *testing.T) {
	w, _ := actionFixture(t, nil)
	for _, c := range []struct {
		takenBy, query string
		hasOwn         bool
		status         int
		takes          bool
	}{
		{"root", "", false, 200, true},
		{"root", "?with_access=true", false, 200, true},
		{"root", "?with_access=false", false, 200, false},
		{"operator", "", false, 400, false},
		{"operator", "?with_access=true", false, 400, false},
		{"operator", "?with_access=false", false, 200, false},
		{"root", "?replace=true", true, 409, false},
		{"root", "?replace=true&with_access=true", true, 200, true},
		{"root", "?replace=true&with_access=false", true, 200, false},
	} {
		file := ofAnotherCluster(t, w.Send(t, "GET", "/v1/backup", "", "Authorization", "Bearer "+c.takenBy).Body.Bytes())
		other := newFixture(t)
		var header []string
		if c.hasOwn {
			other.group.Must(fsm.SetToken{Token: fsm.Token{Name: "own", Role: fsm.RoleCluster, Hash: fsm.HashToken("own")}})
			other.group.Must(fsm.CreateTopic{Name: "used"})
			header = []string{"Authorization", "Bearer own"}
		}
		reply := other.Send(t, "POST", "/v1/restore"+c.query, file, header...)
		_, took := other.group.View().Token("root")
		_, kept := other.group.View().Token("own")
		if reply.Code != c.status || took != c.takes || kept != c.hasOwn {
			t.Errorf("%+v: %d %s", c, reply.Code, reply.Body)
		}
		if refused := c.status != 200; refused != strings.Contains(reply.Body.String(), "with_access=") {
			t.Errorf("%+v: the way on is missing or needless: %s", c, reply.Body)
		}
	}
}

// ofAnotherCluster changes the cluster id of a backup, because all fixtures have the same.
func ofAnotherCluster(t *testing.T, file []byte) string {
	header, content, err := backup.Content(file)
	if err != nil {
		t.Fatal(err)
	}
	v, err := fsm.ReadBackup(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	v.ClusterID = "another"
	header.ClusterID = v.ClusterID
	var out strings.Builder
	if err := backup.Write(&out, header, v.WriteBackup); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestRestoreRefusesToTakeOverASubscriberUnasked(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.CreateTopic{Name: "orders"}, apitest.SubscribeOp("orders", "billing", ""))
	file := ofAnotherCluster(t, w.Send(t, "GET", "/v1/backup", "").Body.Bytes())
	for query, want := range map[string]int{"": 409, "?takeover=false": 409, "?takeover=true": 200, "?standby=true": 200} {
		other := newFixture(t)
		status, body, _ := other.Do(t, "POST", "/v1/restore"+query, file)
		restored, named := other.group.View().Graph.Len() > 0, strings.Contains(body, "subscriber billing of orders")
		if status != want || restored != (want == 200) || named == (query == "?standby=true") {
			t.Errorf("%s: %d %s", query, status, body)
		}
	}
}

func TestRestoreThatLeavesNoAdministratorNamesTheWayOn(t *testing.T) {
	w := newFixture(t)
	reader := fsm.SetToken{Token: fsm.Token{Name: "reader", Role: fsm.RoleRead, Hash: fsm.HashToken("reader")}}
	w.group.Must(reader) // as in a cluster whose administrators have certificates
	var file strings.Builder
	v := w.group.View()
	if err := backup.Write(&file, backup.Header{Digest: v.Digest().String(), Tokens: 1, Access: true}, v.WriteBackup); err != nil {
		t.Fatal(err)
	}
	status, body, _ := newFixture(t).Do(t, "POST", "/v1/restore", ofAnotherCluster(t, []byte(file.String())))
	if status != 409 || !strings.Contains(body, "floe token add NAME") || !strings.Contains(body, "with_access=true or false") {
		t.Errorf("%d %s", status, body)
	}
}
