package age

import (
	"context"
	"fmt"
	"strings"

	"floe/transport/http/api"
)

// quietTopics is so many that none has a second turn before minRounds.
const quietTopics = minRounds / 10

// recomputeCosts gives each link of a ring a new cost, and then publishes on the ring's next topic.
func (s *site) recomputeCosts() {
	name := func(i int) string { return fmt.Sprintf("t.quiet.%03d", i%quietTopics) }
	turn := s.round / 10

	var script strings.Builder
	for i := range quietTopics {
		fmt.Fprintf(&script, "create %[1]s %[2]s\nlink %[1]s %[2]s %[3]d\n", name(i), name(i+1), 1+turn%9)
	}
	s.do("recompute costs", func(ctx context.Context) error {
		return errorOf(s.admin().Apply(ctx, api.Apply{Script: script.String()}))
	})
	if turn == 0 { // a topic's first event at a node creates its counters, which must happen during the warm-up
		for _, admin := range s.admins {
			for i := range quietTopics {
				s.confirm(admin, name(i), s, name(i+1))
			}
		}
	}
	s.confirm(s.admin(), name(turn), s, name(turn+1))
}
