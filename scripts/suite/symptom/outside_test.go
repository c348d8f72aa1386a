package symptom_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/virtual"
	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
)

// serveStatus returns a node that reports a fixed status, or refuses every request if that is nil.
func serveStatus(t *testing.T, name string, status *api.Status) workload.Node {
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		out.Header().Set("Content-Type", "application/json")
		switch {
		case status == nil:
			out.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/v1/members":
			_ = json.NewEncoder(out).Encode(status.Members) // the probe reports a broken connection
		default:
			_ = json.NewEncoder(out).Encode(status)
		}
	}))
	t.Cleanup(server.Close)
	return workload.Node{Name: name, HTTP: server.Listener.Addr().String()}
}

func TestSymptomsOutsideALabFollowFromTheNodesReports(t *testing.T) {
	const seen, absent, unknown = check.Seen, check.Absent, check.Unconfirmable
	disks := []api.NodeReport{{ID: "n1", DiskFree: 70 << 20}, {ID: "n2", DiskFree: 71 << 20}}
	w := &symptom.Witness{Nodes: []workload.Node{
		serveStatus(t, "mute", nil),
		serveStatus(t, "n1", &api.Status{ClusterID: "c", Nodes: disks,
			Members: []api.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3", Role: string(api.Unreachable)}}}),
		serveStatus(t, "n2", &api.Status{ClusterID: "c", Nodes: disks, Members: []api.Member{{ID: "n1"}, {ID: "n2"}}}),
		serveStatus(t, "n3", &api.Status{}),
	}}
	for _, c := range []struct {
		probe         symptom.Probe
		from, victims string
		want          check.Symptom
		evidence, hit string
	}{
		{symptom.Cut, "n1", "n1 n3", seen, "n1 does not reach n3", ""},
		{symptom.Cut, "n1", "n2", absent, "n1 still reaches n2", ""},
		{symptom.Cut, "n1", "n2 n3", absent, "n1 still reaches n2", "n1"},
		{symptom.Cut, "n2", "n1", absent, "n2 still reaches n1", ""},
		{symptom.Cut, "mute", "n3", unknown, "mute did not report on n3 in time", ""},
		{symptom.Unlisted, "n1 n2", "n3", seen, "n2 does not list n3 as a member", ""},
		{symptom.Unlisted, "mute n1", "n3", absent, "n1 still lists n3 as a member", ""},
		{symptom.Unlisted, "mute", "n3", unknown, "no other member responds", ""},
		{symptom.FullDisk, "", "n1", seen, "n1 has 70 MiB free", ""},
		{symptom.FullDisk, "", "n1 n2 n3", absent, "n2 still has 71 MiB free", "n1 n3"},
		{symptom.FullDisk, "", "n3", unknown, "the free space of n3 is unknown", ""},
		{symptom.Empty, "", "mute n3", seen, "n3 belongs to no cluster", ""},
		{symptom.Empty, "", "n1", absent, "n1 still belongs to a cluster", ""},
		{symptom.Empty, "", "mute", unknown, "mute does not report its status", ""},
	} {
		victims := strings.Fields(c.victims)
		got := c.probe(t.Context(), w, symptom.Scene{From: strings.Fields(c.from), To: victims, Victims: victims,
			Step: schedule.Step{Room: 6}})
		if got.Symptom != c.want || got.Evidence != c.evidence || strings.Join(got.Hit, " ") != c.hit {
			t.Errorf("got %+v, want %s, %q and the hit nodes %q", got, c.want, c.evidence, c.hit)
		}
	}
}

func TestWatchAwaitsTheFirstAttemptHoweverShortTheFault(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w, want := new(symptom.Witness), check.Sighting{Symptom: check.Unconfirmable, Evidence: "after 100ms"}
		conclude := w.Watch(func(ctx context.Context, _ *symptom.Witness, s symptom.Scene) check.Sighting {
			<-ctx.Done()
			defer time.Sleep(time.Second)
			return check.Sighting{Symptom: check.Unconfirmable, Evidence: "after " + time.Since(s.Since).String()}
		}, symptom.Scene{})
		time.Sleep(10 * time.Millisecond)
		if got := conclude(); !cmp.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if got := w.Watch(nil, symptom.Scene{})(); got.Symptom != check.Unconfirmable {
			t.Errorf("a fault without a probe is %s", got.Symptom)
		}
	})
}

func TestPatientWatchLetsASlowFirstAttemptFinish(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := &symptom.Witness{Patience: time.Minute}
		conclude := w.Watch(func(ctx context.Context, _ *symptom.Witness, _ symptom.Scene) check.Sighting {
			select {
			case <-ctx.Done():
				return check.Sighting{Symptom: check.Unconfirmable}
			case <-time.After(10 * time.Second):
				return check.Sighting{Symptom: check.Absent}
			}
		}, symptom.Scene{})
		if got := conclude(); got.Symptom != check.Absent {
			t.Errorf("got %+v", got)
		}
	})
}
