package http_test

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/internal/failed"
)

const failedEvent = `{"topic":"a.x","subscriber":"s","text":"x"}` + "\n"

// failedFixture is an actionFixture with one file of failed events. The query selects that file, but names no topic.
func failedFixture(t *testing.T, content string) (w *fixture, query string) {
	dir := failed.In(t.TempDir())
	if err := dir.Append(dir.Path("a.x", "s"), []byte(content)); err != nil {
		t.Fatal(err)
	}
	dir.Measure()
	span := dir.Files()[0].Span()
	w, _ = actionFixture(t, dir)
	w.group.Must(fsm.SetMember{Member: fsm.Member{ID: "n1"}})
	w.group.Must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a.x", Durable: true}})
	return w, fmt.Sprintf("node=n1&id=%s&to=%d", url.QueryEscape(span.ID), span.To)
}

func TestFailedEventsNeedManageAndTheActionOfTheRequest(t *testing.T) {
	const read, replay, discard = "GET /v1/failed/events?from=0&", "POST /v1/failed/replay?", "DELETE /v1/failed?"
	for _, c := range []struct {
		token, topic string
		permitted    []string
		refusal      api.Kind
	}{
		{"operator", "", []string{read, replay, discard}, ""},
		{"manage", "&topic=a.x", []string{discard}, api.Forbidden},
		{"manage-publish", "&topic=a.x", []string{replay, discard}, api.Forbidden},
		{"manage-subscribe", "&topic=a.x", []string{read, discard}, api.Forbidden},
		{"publish-subscribe", "&topic=a.x", nil, api.Forbidden},
		{"publisher", "&topic=a.x", nil, api.Forbidden},
		{"team", "", nil, api.Forbidden},
		{"team", "&topic=a.other", nil, api.Changed},
	} {
		for _, request := range []string{read, replay, discard} {
			w, query := failedFixture(t, failedEvent)
			want, wantKept := string(c.refusal), true
			if slices.Contains(c.permitted, request) {
				want, wantKept = "200 []", request == read
			}
			got := w.withToken(t, c.token, request+query+c.topic)
			kept := strings.Contains(w.withToken(t, "root", "GET /v1/failed"), "a.x")
			if !strings.Contains(got, want) || kept != wantKept {
				t.Errorf("%s, %s%s: kept = %t: %s", c.token, request, c.topic, kept, got)
			}
		}
	}
}

func TestFailedListHasOnlyTheSelectedFilesThatTheCallerManages(t *testing.T) {
	for _, c := range []struct {
		content, token, query string
		listed                bool
	}{
		{failedEvent, "manage", "", true},
		{failedEvent, "publish-subscribe", "", false},
		{failedEvent, "team", "?topic=a.x&receiver=s", true},
		{failedEvent, "team", "?topic=a.other", false},
		{failedEvent, "team", "?receiver=other", false},
		{"damaged\n", "team", "", false},
		{"damaged\n", "operator", "", true},
	} {
		w, _ := failedFixture(t, c.content)
		got := w.withToken(t, c.token, "GET /v1/failed"+c.query)
		if !strings.HasPrefix(got, "200") || strings.Contains(got, `"path"`) != c.listed {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestOnlyACallerWithoutAGrantReadsDamagedLines(t *testing.T) {
	w, query := failedFixture(t, failedEvent+"damaged\n")
	request := fmt.Sprintf("GET /v1/failed/events?topic=a.x&from=%d&%s", len(failedEvent), query)
	for token, want := range map[string]string{"operator": "200 []", "team": "not of this topic"} {
		if got := w.withToken(t, token, request); !strings.Contains(got, want) {
			t.Errorf("%s: %s", token, got)
		}
	}
}

func TestFailedListHidesTheFilesOfHiddenLinks(t *testing.T) {
	for _, c := range []struct {
		instance       string // of another cluster
		target, token  string
		linked, listed bool
	}{
		{target: "secret", token: "team", linked: true},
		{target: "secret", token: "team"},
		{target: "secret", token: "operator", linked: true, listed: true},
		{target: "a.y", token: "team", linked: true, listed: true},
		{target: "a.y", token: "team", listed: true},
		{target: "IceStorm/a.y", token: "team", linked: true}, // the name that a removed link to a.y has
		{instance: "west", target: "a.y", token: "team"},
		{instance: "east", target: "far", token: "team", listed: true},
	} {
		dir := failed.In(t.TempDir())
		w, _ := actionFixture(t, dir)
		w.group.Must(fsm.SetMember{Member: fsm.Member{ID: "n1"}}, fsm.CreateTopic{Name: "a.y"}, fsm.CreateTopic{Name: "IceStorm/a.y"},
			fsm.CreateTopic{Name: "a.z"}, fsm.Link{From: "a.x", To: "a.z"})
		if c.linked {
			w.group.Must(fsm.Link{From: "a.x", To: c.target})
		}
		identity := proto.Identity{Category: cmp.Or(c.instance, w.group.View().Graph.Instance()), Name: "topic." + c.target}
		line := fmt.Sprintf(`{"topic":"a.x","link":%q}`+"\n", identity.String())
		if err := dir.Append(failed.Kind{Link: true}.Mark(dir.Path("a.x", c.target)), []byte(line)); err != nil {
			t.Fatal(err)
		}

		got := w.withToken(t, c.token, "GET /v1/failed")
		if !strings.HasPrefix(got, "200") || strings.Contains(got, c.target) != c.listed {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
