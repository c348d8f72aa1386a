package http_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"floe/scripts/floetest/apitest"
)

func TestTopicsAreListedByPatternAndPage(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create a a.x a.y b.x"))
	for query, want := range map[string]string{
		"a": "[{a}]", "c": "[]", "a.*": "[{a.x} {a.y}]", "*.x&limit=1": "[{a.x}]", "*.x&after=a.x": "[{b.x}]",
	} {
		_, body, _ := w.Do(t, "GET", "/v1/topics?match="+query, nil)
		var got []struct{ Name string }
		if err := json.Unmarshal([]byte(body), &got); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: got %s, want %s", query, body, want)
		}
	}
}
