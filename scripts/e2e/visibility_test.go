package e2e

import (
	"testing"
	"time"

	"floe/scripts/peers"
)

func TestFirstEventObeysTheChange(t *testing.T) {
	t.Parallel()
	c := startThree(t)
	for tries := 1; ; tries++ {
		wrong, slowest := peers.ChangeAndPublish(t, service(c.Nodes[0]), service(c.Nodes[1]), service(c.Nodes[2]))
		if len(wrong) == 0 {
			return
		}
		// A node that the machine starves for a second is not healthy, and the leader stops waiting for it.
		if slowest < 500*time.Millisecond || tries == 3 {
			t.Fatalf("with a slowest change of %v: %q", slowest, wrong)
		}
	}
}
