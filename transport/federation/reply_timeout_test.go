package federation

import "testing"

func TestOnlyTheCheckForAFrozenNodeAndDiscoveryHaveShortTimeouts(t *testing.T) {
	frozen, unknown := replyTimeout(t.Context(), "id", nodeMethod), replyTimeout(t.Context(), "", methodPrefix+"hello")
	if other := replyTimeout(t.Context(), "id", receiverMethod); frozen != rpcTimeout || unknown != discoverTimeout || other != queuedTimeout {
		t.Errorf("got %v, %v and %v", frozen, unknown, other)
	}
}
