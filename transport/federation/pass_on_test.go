package federation_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/federation"
)

func TestRepeatedAnnouncementIsPassedOnEveryFiveSecondsByOneGateway(t *testing.T) {
	for _, chosen := range [][]string{{"e1:1"}, {"e1:1", "e2:1"}} {
		memnet.Test(t, func(t *testing.T) {
			east := (&world{t: t}).replica("E", "e1", "e2", "e3")
			east.start("e1", plain)
			east.start("e2", plain)
			copies := 0
			east.nodes.Store("e3:1", map[string]handler{"federation.links": func(context.Context, string, []byte) ([]byte, error) {
				copies++
				return nil, nil
			}})
			body, _ := json.Marshal(federation.Announcement{ClusterID: "W", Target: "E", Links: []federation.AnnouncedLink{{From: "a", To: 1}}})
			for second := range 20 {
				if _, err := east.Ask(t.Context(), chosen[second%len(chosen)], "federation.links", body); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			if copies != 4 {
				t.Errorf("announced to %v: the third gateway got %d copies in 20 s, want 4", chosen, copies)
			}
		})
	}
}
