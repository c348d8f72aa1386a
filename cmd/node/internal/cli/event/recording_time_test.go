package event

import (
	"testing"
	"time"
)

func TestARecordingKeepsItsPaceWithASpaceInItsTimes(t *testing.T) {
	r := recording{speed: 1, sources: map[string]bool{}}
	for i, at := range []string{"2026-01-31T12:00:00Z", "2026-01-31 12:00:01Z", "2026-01-31 13:00:02+01:00"} {
		step, err := r.parse([]byte(`{"topic":"A","text":"x","time":"` + at + `"}`))
		if err != nil || step.due != time.Duration(i)*time.Second {
			t.Errorf("%s: due after %v, %v", at, step.due, err)
		}
	}
}
