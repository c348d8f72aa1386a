package http_test

import (
	"context"
	"strings"
	"testing"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/routing/derive"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// wantMention checks whether the response to a GET request contains a text.
func (w *fixture) wantMention(t *testing.T, path, text string, want bool) {
	t.Helper()
	status, body, _ := w.Do(t, "GET", path, nil)
	if status != 200 || strings.Contains(body, text) != want {
		t.Errorf("%s: got %s\nshould contain %q: %v", path, body, text, want)
	}
}

func TestTraceMatchesTheSendersNameAndOwnAddress(t *testing.T) {
	for name, c := range map[string]struct {
		app     string
		control []string
		inDoubt bool
	}{
		"direct":     {app: "s:1", control: []string{"10.0.0.5:2", "s:2"}},
		"behind NAT": {app: "s:1", control: []string{"10.0.0.9:2", "10.0.0.5:2", "s:2"}, inDoubt: true},
		"replica":    {app: "s:1@10.0.0.5:2", control: []string{"10.0.0.5:2"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			w.group.Must(fsm.RegisterApp{Name: c.app, Control: c.control, Node: "n1"}, fsm.SetRelay{On: true})
			w.Do(t, "POST", "/v1/routes", "newrt|start\nmse|1000|-1|wrong:1\nmse|1000,10.0.0.5:1|-1|right:1\n"+
				"mse|1001,s:1|-1|s:1;right:1;10.0.0.5:1\nmse|1002|-1|right:1\nmse|1002,10.0.0.9:1|-1|wrong:1\n"+
				"mse|1003|-1|%meid\nnewrt|end\nmeid_map|start\nmme_ar|10.0.0.5:1|own\nmeid_map|end|1")
			for _, sender := range []string{c.app, "10.0.0.5:1"} {
				path := "/v1/trace/message?meid=own&sender=" + sender + "&mtype="
				for _, mtype := range []string{"1000", "1001", "1002"} {
					w.wantMention(t, path+mtype, `"groups":[["right:1"]]`, true)
					w.wantMention(t, path+mtype, "the result differs", c.inDoubt && mtype == "1002")
				}
				w.wantMention(t, path+"1003", "dead_endpoint", true)
			}
			w.group.Must(fsm.RegisterApp{Name: "twin:1", Control: []string{"10.0.0.8:2", "10.0.0.5:2"}, Node: "n1"})
			w.wantMention(t, "/v1/routes/lookup?mtype=1001&sender=10.0.0.5:1", "no_entry", true)
		})
	}
}

func TestLoadTraceAndHistoryReportWhatTheInventoryOverrides(t *testing.T) {
	w := newFixture(t)
	w.Do(t, "POST", "/v1/meids", api.SetMEIDs{Owner: "early:1", MEIDs: []string{"g2"}})
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.PutE2T, E2T: "e:1", RANs: []string{"g2"}},
		{Kind: derive.AddRoute, Route: &derive.Route{MType: 1000, SubID: -1, Groups: [][]string{{"d:1"}}}},
	}})
	_, body, _ := w.Do(t, "POST", "/v1/routes", someText)
	if !strings.Contains(body, "mse|1000|-1|d:1") || !strings.Contains(body, "RAN g2 at e:1") {
		t.Errorf("the load returns %s", body)
	}
	const byMEID = "/v1/trace/message?mtype=1001&subid=7&meid="
	w.wantMention(t, "/v1/trace/message?mtype=1000", "is derived", true)
	w.wantMention(t, byMEID+"g2", "is derived", false)
	w.wantMention(t, byMEID+"g2", "e2mgr assigned", true)
	w.wantMention(t, byMEID+"gnb_001_001_0000019b", "e2mgr assigned", false)

	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "f:1", RANs: []string{"g2"}}}})
	w.Do(t, "DELETE", "/v1/meids", api.DeleteMEIDs{MEIDs: []string{"g2"}})
	for _, text := range []string{"g2 now at early:1", "g2 set to e1:1 (e2mgr kept it at e:1)", "g2 deleted (e2mgr kept it at f:1)"} {
		w.wantMention(t, "/v1/history", text, true)
	}
}

func TestHistoryNamesTheDerivedOwnerOfEachMoment(t *testing.T) {
	w := newFixture(t)
	owners := []string{"a:1", "b:1", "c:1", "d:1"}
	for _, owner := range owners {
		w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: owner, RANs: []string{"g", "h"}}}})
		w.Do(t, "POST", "/v1/meids", api.SetMEIDs{Owner: "not-" + owner, MEIDs: []string{"g", "h", "own"}})
	}
	for _, owner := range owners {
		for _, meid := range []string{"g", "h"} {
			w.wantMention(t, "/v1/history", meid+" set to not-"+owner+" (e2mgr kept it at "+owner+")", true)
		}
		w.wantMention(t, "/v1/history", "own now at not-"+owner, true)
	}
}

// lostOwners reports e:10 in the status, and app:1 in the list of applications.
type lostOwners struct{ nodes }

func (*lostOwners) Status(context.Context) api.Status {
	return api.Status{Findings: []api.StatusFinding{
		{Code: string(finding.AppUnreachable), Text: "RMR receivers are unreachable from the leader: e:10 (refused)"},
		{Code: string(finding.Advice), Text: "an unreachable list has e:1"},
	}}
}

func (*lostOwners) Apps(context.Context) []api.App {
	return []api.App{
		{Name: "app:1", State: "unreachable", Error: "unreachable: connection refused"},
		{Name: "e:1", State: "current"},
		{Name: "f:1", State: "unreachable", Error: "node n2 does not answer: timeout"},
	}
}

func TestTraceReportsOnlyAnUnreachableOwner(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) {
		c.Nodes = &lostOwners{}
		c.Apps = &lostOwners{}
	})
	w.Do(t, "POST", "/v1/routes", someText)
	w.group.Must(
		fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "e:10"}}},
		fsm.RegisterApp{Name: "app:1", Control: []string{"10.0.0.5:2"}, Node: "n1"},
		fsm.RegisterApp{Name: "e:1", Control: []string{"10.0.0.6:2"}, Node: "n1"},
		fsm.RegisterApp{Name: "f:1", Control: []string{"10.0.0.7:2"}, Node: "n1"},
		fsm.SetProbed{Dead: []string{"a:1"}},
	)
	for owner, want := range map[string]bool{"a:1": true, "e:10": true, "app:1": true, "10.0.0.5:1": true, "e:1": false, "f:1": false} {
		w.Do(t, "POST", "/v1/meids", api.SetMEIDs{Owner: owner, MEIDs: []string{"g"}})
		w.wantMention(t, "/v1/trace/message?mtype=1001&subid=7&meid=g", "unreachable", want)
	}
}

func TestTraceTellsWhenTheRelayWouldReturnAMessageToItsSender(t *testing.T) {
	w := newFixture(t)
	w.Do(t, "POST", "/v1/routes", "newrt|start\nmse|1003|-1|%meid\nnewrt|end\nmeid_map|start\nmme_ar|s:1|own\nmeid_map|end|1")
	const path, why = "/v1/trace/message?meid=own&mtype=1003&sender=", "the owner is the sender itself"
	w.wantMention(t, path+"s:1", why, false)
	w.group.Must(fsm.SetRelay{On: true})
	w.wantMention(t, path+"s:1", why, true)
	w.wantMention(t, path+"other:1", why, false)
}

// misnamedApp reports that service:1 acknowledges under another name.
type misnamedApp struct{}

func (misnamedApp) Apps(context.Context) []api.App {
	return []api.App{{Name: "service:1", Source: "x:4561", SourceIP: "10.0.0.5:4561"}}
}

func TestTraceAndLookupKnowAPassiveSenderByItsAcknowledgements(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Apps = misnamedApp{} })
	w.Do(t, "POST", "/v1/routes", "newrt|start\nmse|1000,service:1|-1|a:1\nmse|1001,10.0.0.5:1|-1|a:1\nnewrt|end\n")
	w.group.Must(
		fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "service:1"}}},
		fsm.ChangeListeners{Add: []string{"10.0.0.6:4561"}},
	)

	for _, path := range []string{"/v1/trace/message", "/v1/routes/lookup"} {
		w.wantMention(t, path+"?sender=service:1&mtype=1000", "no_entry", true)
		w.wantMention(t, path+"?sender=service:1&mtype=1000", "RMR_SRC_ID=service", true)
		w.wantMention(t, path+"?sender=service:1&mtype=1001", `"groups":[["a:1"]]`, true)
		w.wantMention(t, path+"?sender=10.0.0.6&mtype=1000", "10.0.0.6:4561", false)
	}
}

func TestCheckGivesAnAddressToItsNewestApplication(t *testing.T) {
	w := newFixture(t)
	w.group.Must(
		fsm.RegisterApp{Name: "old:1", Control: []string{"10.0.0.5:2"}, Node: "n1"},
		fsm.RegisterApp{Name: "new:1", Control: []string{"10.0.0.5:2"}, Node: "n1"},
	)

	for name, want := range map[string]bool{"old:1": false, "new:1": true} {
		_, body, _ := w.Do(t, "POST", "/v1/routes/check", "newrt|start\nmse|1000|-1|10.0.0.5:1,"+name+"\nnewrt|end\n")
		if strings.Contains(body, "same-program") != want {
			t.Errorf("%s: got %s, want a warning: %v", name, body, want)
		}
	}
}

func TestCheckDiffAndLoadWarnOfAnOverriddenSenderByNameOrAddress(t *testing.T) {
	w := newFixture(t)
	w.group.Must(
		fsm.RegisterApp{Name: "s:1", Control: []string{"10.0.0.5:2"}, Node: "n1"},
		fsm.ChangeFacts{Changes: []derive.Change{
			{Kind: derive.AddRoute, Route: &derive.Route{MType: 1000, SubID: -1, Senders: []string{"s:1"}, Groups: [][]string{{"d:1"}}}},
		}},
	)

	for _, path := range []string{"/v1/routes/check", "/v1/routes/diff", "/v1/routes"} {
		for sender, want := range map[string]bool{"s:1": true, "10.0.0.5:1": true, "10.0.0.6:1": false} {
			_, body, _ := w.Do(t, "POST", path, "newrt|start\nmse|1000,"+sender+"|-1|a:1\nnewrt|end\n")
			if strings.Contains(body, "take precedence") != want {
				t.Errorf("%s for %s: got %s, want a warning: %v", path, sender, body, want)
			}
		}
	}
}

func TestLookupSaysThatAppmgrDoesNotKnowASenderWithoutARoute(t *testing.T) {
	const cause = "is not registered with appmgr"
	w := newFixture(t)
	w.wantMention(t, "/v1/routes/lookup?mtype=12040&sender=new:4560", cause, false) // there is no RIC

	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.SetConfig, Config: &derive.Config{MessageTypes: []derive.MessageType{{Name: "X"}}}},
		{Kind: derive.PutXApps, XApps: []derive.XApp{
			{Name: "mc", Instances: []derive.Instance{{IP: "mc", Port: 4560, Tx: []string{"RIC_CONTROL_REQ"}}}},
			{Name: "qp", Instances: []derive.Instance{{IP: "10.0.0.5", Port: 4560}}},
		}},
	}}, fsm.RegisterApp{Name: "pod-qp:4560", Control: []string{"10.0.0.5:4561"}, Node: "n1"})

	for query, want := range map[string]bool{
		"mtype=12040&sender=new:4560": true,
		"mtype=12041&sender=new:4560": false, // it has a route
		"mtype=7&sender=mc:4560":      false,
		"mtype=7&sender=pod-qp:4560":  false, // it is registered by its IP address
		"mtype=7":                     false,
	} {
		w.wantMention(t, "/v1/routes/lookup?"+query, cause, want)
	}
}
