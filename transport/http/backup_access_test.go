package http_test

import (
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

func TestRestoreAddsAccessOnlyOnRequestAndFromACompleteBackup(t *testing.T) {
	w, _ := actionFixture(t, nil)
	for _, c := range []struct {
		takenBy, query string
		status         int
		adds           bool
	}{
		{"root", "", 200, false},
		{"root", "?with_access=true", 200, true},
		{"operator", "?with_access=true", 400, false},
	} {
		file := w.Send(t, "GET", "/v1/backup", "", "Authorization", "Bearer "+c.takenBy).Body.String()
		other := newFixture(t)
		status, body, _ := other.Do(t, "POST", "/v1/restore"+c.query, file)
		if status != c.status || other.group.View().HasRights() != c.adds {
			t.Errorf("%+v: %d %s", c, status, body)
		}
	}
}
