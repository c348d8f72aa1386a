package main

import "testing"

func TestBacklogHasTheGoodEventsAndItsShareOfBadOnes(t *testing.T) {
	for _, c := range []struct {
		bad  badEvents
		want string
	}{
		{badEvents{}, "gggggg"},
		{badEvents{every: 3}, "BggBggBgg"},
		{badEvents{every: 2, limit: 2}, "BgBggggg"},
	} {
		got := ""
		for _, event := range c.bad.backlog(6) {
			if new(workerPool).handle(event) {
				got += "g"
			} else {
				got += "B"
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %s, want %s", c.bad, got, c.want)
		}
	}
}
