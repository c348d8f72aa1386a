package roomsurvey

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
)

var (
	roomy = &api.Queues{SpoolBytes: 699, SpoolLimit: 800}
	tight = &api.Queues{SpoolBytes: 700, SpoolLimit: 800}
	off   = &api.Queues{}
)

// member is a node as the surveying one sees it.
type member struct {
	queues                           *api.Queues
	problem                          string
	nonVoter, down, frozen, draining bool
}

// members implements peercall.Peers for the node "self".
type members map[string]member

func (m members) ID() string                     { return "self" }
func (m members) Alive(node string) bool         { return !m[node].down }
func (m members) Handle(string, cluster.Handler) {}

func (m members) View() *fsm.View {
	var v fsm.View
	for id, other := range m {
		v.Servers = append(v.Servers, fsm.Server{ID: id, Voter: !other.nonVoter})
	}
	return &v
}

func (m members) Call(ctx context.Context, node, _ string, _ []byte) ([]byte, error) {
	if m[node].frozen {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return json.Marshal(api.NodeReport{Queues: m[node].queues, Draining: m[node].draining, Problems: []string{m[node].problem}})
}

func TestSurveyFindsOnlyAnotherLiveVoterWithRoom(t *testing.T) {
	for name, c := range map[string]struct {
		all   members
		found bool
		takes time.Duration
	}{
		"a voter with room":     {all: members{"a": {queues: tight}, "b": {queues: roomy}}, found: true},
		"beside a frozen voter": {all: members{"a": {frozen: true}, "b": {queues: roomy}}, found: true},
		"only a frozen voter":   {all: members{"a": {frozen: true}}, takes: surveyTime},
		"this node":             {all: members{"self": {queues: roomy}}},
		"a non-voter":           {all: members{"a": {queues: roomy, nonVoter: true}}},
		"a voter that is down":  {all: members{"a": {queues: roomy, down: true}}},
		"a draining voter":      {all: members{"a": {queues: roomy, draining: true}}},
		"a failing spool":       {all: members{"a": {queues: roomy, problem: "the spool is failing, so backlogs are limited to memory"}}},
		"another problem":       {all: members{"a": {queues: roomy, problem: "1 publish was refused"}}, found: true},
		"a nearly full spool":   {all: members{"a": {queues: tight}}},
		"no spool":              {all: members{"a": {queues: off}}},
		"no figures":            {all: members{"a": {}}},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				begun := time.Now()
				found := New(c.all, Reports{}).Elsewhere(t.Context())
				if took := time.Since(begun); found != c.found || took != c.takes {
					t.Errorf("got %v after %v, want %v after %v", found, took, c.found, c.takes)
				}
			})
		})
	}
}

func TestSurveyIsRepeatedOnlyOnceItsResultHasExpired(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		all := members{"a": {queues: roomy}}
		survey := New(all, Reports{})
		survey.Elsewhere(t.Context())
		all["a"] = member{queues: tight}
		time.Sleep(surveyValid - time.Millisecond)
		if !survey.Elsewhere(t.Context()) {
			t.Error("the survey was repeated too early")
		}
		time.Sleep(time.Millisecond)
		if survey.Elsewhere(t.Context()) {
			t.Error("the result has not expired")
		}
	})
}
