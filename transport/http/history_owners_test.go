package http_test

import (
	"fmt"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/http/api"
)

func TestHistoryGuessesNoOwnerBeforeAChangeTooLargeToRecord(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "a:1", RANs: []string{"g"}}}})
	w.Do(t, "POST", "/v1/meids", api.SetMEIDs{Owner: "x:1", MEIDs: []string{"z"}})
	var rans []string
	for i := range 16000 {
		rans = append(rans, fmt.Sprintf("%031d", i))
	}
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "b:1", RANs: append(rans, "z")}}})
	w.Do(t, "POST", "/v1/meids", api.SetMEIDs{Owner: "y:1", MEIDs: []string{"z"}})
	w.wantMention(t, "/v1/history", "z now at x:1", true)
	w.wantMention(t, "/v1/history", "z set to y:1 (e2mgr kept it at b:1)", true)
}
