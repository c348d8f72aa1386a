package http_test

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
)

func TestGroupOnAnOrdinaryTopicIsAdvisedARetryForWorkers(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.CreateTopic{Name: "plain"})
	_, added, _ := w.Do(t, "POST", "/v1/groups", `{"topic":"plain","name":"g"}`)
	_, applied, _ := w.Do(t, "POST", "/v1/apply/files", apitest.Files("a.floe", "create plain\ngroup add plain g\n"))
	for _, body := range []string{added, applied} {
		if !strings.Contains(body, "--durable --retry 1m") {
			t.Errorf("got %s", body)
		}
	}
}
