package check_test

import (
	"testing"

	"floe/scripts/suite/check"
)

func TestBursts(t *testing.T) {
	burst := func(node string, arrivals ...int) *check.Burst {
		b := &check.Burst{Node: node, Events: 3, Taken: true, Tallies: []check.Tally{{Ordered: true}}}
		for _, event := range arrivals {
			b.Count(0, event, 10)
		}
		return b
	}
	for name, c := range map[string]struct {
		arrivals []int
		fault    string
		broken   bool
	}{
		"complete":            {[]int{0, 1, 2}, "", false},
		"lost":                {[]int{1, 2}, "", true},
		"lost in a partition": {[]int{1, 2}, "partition", true},
		"lost in a pause":     {[]int{1, 2}, "pause", true},
		"lost in a kill":      {[]int{0}, "kill", false},
		"twice after a kill":  {[]int{0, 1, 1, 2}, "kill", true},
		"reordered":           {[]int{0, 2, 1}, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			faults := []check.Fault{{Kind: c.fault, Nodes: []string{"n1"}, Start: 5, End: 20}}
			judge(t, check.Bursts([]*check.Burst{burst("n1", c.arrivals...), burst("n2", 0, 1, 2)}, faults), c.broken)
		})
	}
	judge(t, check.Bursts(nil, nil), true)
}
