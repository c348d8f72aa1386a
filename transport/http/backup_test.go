package http_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"floe/cluster"
	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/needs"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// fill adds every type of item to the cluster, and enough MEIDs that a restore needs several parts.
func (w *fixture) fill() {
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.Link{From: "A", To: "B", Cost: -3},
		fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: []byte{3}}})
	for owner := range 10 {
		r := fsm.RouteRecord{Verb: routing.Assign, Owner: fmt.Sprintf("e%d:1", owner)}
		for meid := range 1400 {
			r.MEIDs = append(r.MEIDs, fmt.Sprintf("gnb_%d_%024d", owner, meid))
		}
		w.group.Must(fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.MapUpdate, Records: []fsm.RouteRecord{r}}}})
	}
}

// backup is like do, but does not trim the binary response.
func (w *fixture) backup(t *testing.T, query string) (int, string, http.Header) {
	t.Helper()
	recorder := httptest.NewRecorder()
	w.Handler.ServeHTTP(recorder, apitest.SlowRequest(t, "GET", "/v1/backup"+query, nil))
	return recorder.Code, recorder.Body.String(), recorder.Header()
}

func TestBackupRestoreRoundTrip(t *testing.T) {
	needs.Time(t)
	from, to := newFixture(t), newFixture(t)
	from.fill()
	code, file, headers := from.backup(t, "")
	if code != 200 || len(file) < 300<<10 || headers.Get("Content-Length") != strconv.Itoa(len(file)) {
		t.Fatalf("%d, %d bytes, %v", code, len(file), headers)
	}
	code, body, _ := to.Do(t, "POST", "/v1/restore", file)
	var r api.Restored
	if code != 200 || json.Unmarshal([]byte(body), &r) != nil {
		t.Fatalf("%d %s", code, body)
	}
	if to.group.View().Digest() != from.group.View().Digest() || r.Digest != from.group.View().Digest().String() {
		t.Errorf("digest %v, want %v", to.group.View().Digest(), from.group.View().Digest())
	}
	if r.Topics != 2 || r.Links != 1 || r.Subscribers != 1 || r.MEIDs != 14_000 || r.FromIndex != from.group.View().Index {
		t.Errorf("%+v", r)
	}
	// A backup of the restored cluster has the same digest.
	_, again, _ := to.backup(t, "?stale=1")
	h, _, err := backup.Content([]byte(again))
	if err != nil || h.Digest != r.Digest || h.Program != "" {
		t.Errorf("%+v, %v", h, err)
	}
	code, body, _ = to.Do(t, "POST", "/v1/restore", file)
	if code != 409 || apitest.Kind(body) != api.InUse {
		t.Errorf("second restore = %d %s, want 409 in_use", code, body)
	}
	// The routes' version continues above the backup's index.
	_, body, _ = to.Do(t, "POST", "/v1/routes", "meid_map|start\nmme_ar|e0:1|other\nmeid_map|end|1\n")
	var l api.Loaded
	if json.Unmarshal([]byte(body), &l) != nil || !l.Changed || l.Version <= from.group.View().Index {
		t.Errorf("loaded: %s", body)
	}
}

// The state may change while a backup is sent. Its size and its bytes must still come from the same view.
func TestBackupIsConsistentDuringChanges(t *testing.T) {
	w := newFixture(t, changeOnEveryView)
	for range 3 {
		code, file, headers := w.backup(t, "?stale=1")
		h, _, err := backup.Content([]byte(file))
		if code != 200 || err != nil || headers.Get("Content-Length") != strconv.Itoa(len(file)) || fmt.Sprint(h.Index) != headers.Get("Floe-Index") {
			t.Errorf("%d, %d bytes at index %d, %v: %v", code, len(file), h.Index, headers, err)
		}
	}
}

// A node in no cluster has no data, and its empty backup could be mistaken for a valid one.
func TestBackupFailsOnNodeWithoutCluster(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Cluster = apitest.EmptyGroup() })
	if code, body, _ := w.backup(t, "?stale=1"); code != 503 || apitest.Kind(body) != api.NotReady || !strings.Contains(body, "node n1 is in no cluster") {
		t.Errorf("%d %.200q", code, body)
	}
}

func TestBackupStopsWhenClientDisconnects(t *testing.T) {
	w := newFixture(t)
	w.fill()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	recorder := httptest.NewRecorder()
	w.Handler.ServeHTTP(recorder, httptest.NewRequestWithContext(ctx, "GET", "/v1/backup?stale=1", nil))
	if body := recorder.Body.String(); recorder.Code == 200 || apitest.Kind(body) != api.Cancelled {
		t.Errorf("%d %q", recorder.Code, body[:min(len(body), 200)])
	}
}

func TestRestoreRejectsInvalidBackups(t *testing.T) {
	from := newFixture(t)
	from.group.Must(fsm.CreateTopic{Name: "A"})
	_, good, _ := from.backup(t, "")
	var wrong bytes.Buffer
	header, content, _ := backup.Content([]byte(good))
	header.Digest = strings.Repeat("0", len(header.Digest))
	_ = backup.Write(&wrong, header, func(w io.Writer) error { _, err := w.Write(content); return err })
	var empty bytes.Buffer
	_ = backup.Write(&empty, header, func(w io.Writer) error { return nil })
	for name, file := range map[string]string{
		"nothing": "", "a script": "create A\n", "truncated": good[:len(good)-1], "flipped": good[:80] + "x" + good[81:],
		"does not match the digest": wrong.String(), "without content": empty.String(),
	} {
		w := newFixture(t)
		before := w.group.View().Index
		code, body, _ := w.Do(t, "POST", "/v1/restore", file)
		if code != 400 || apitest.Kind(body) != api.BadRequest || w.group.View().Index != before {
			t.Errorf("%s: %d %s", name, code, body)
		}
	}
}

func TestBackupWithoutQuorumRequiresStale(t *testing.T) {
	w := newFixture(t)
	w.fill()
	w.group.Fail(&api.Error{Kind: api.NoQuorum, Message: "no quorum: 1 of 3 voters reachable"})
	if code, body, _ := w.Do(t, "GET", "/v1/backup", nil); code != 503 || apitest.Kind(body) != api.NoQuorum {
		t.Errorf("%d %s", code, body)
	}
	code, file, headers := w.backup(t, "?stale=1")
	if _, _, err := backup.Content([]byte(file)); code != 200 || err != nil || headers.Get("Floe-Node") != "n1" {
		t.Errorf("%d, %v, %v", code, err, headers)
	}
}

// If the outcome of one part is unknown, nothing is restored, and the error says so.
func TestInterruptedRestoreChangesNothing(t *testing.T) {
	from, to := newFixture(t), newFixture(t)
	from.fill()
	_, file, _ := from.backup(t, "")
	to.group.FailAfterNext(&cluster.Unknown{Cause: errors.New("cut off")})
	code, body, _ := to.Do(t, "POST", "/v1/restore", file)
	if apitest.Kind(body) != api.Timeout || !strings.Contains(body, "nothing was changed") {
		t.Errorf("%d %s", code, body)
	}
	if to.group.View().Graph.Len() != 0 {
		t.Error("the graph has topics, want none restored")
	}
}

func TestBackupHasTheNodesAddressBeforeTheStateDoes(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.PeerAddress = "n1.example:7400" })
	_, file, _ := w.backup(t, "")
	if h, _, err := backup.Content([]byte(file)); err != nil || h.Peers != "n1.example:7400" {
		t.Errorf("peers = %q, %v; want the node's address", h.Peers, err)
	}
}
