package linktarget_test

import (
	"errors"
	"testing"

	"floe/scripts/floetest/apitest"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/internal/linktarget"
)

func TestOnlyACallerWhoMayLinkLearnsWhetherARemoteTopicExists(t *testing.T) {
	east := []string{"east/*"}
	grants, err := access.NewTable([]access.Grant{{Who: "cert:publisher", Publish: east}, {Who: "cert:other", Subscribe: east, Manage: east}})
	if err != nil {
		t.Fatal(err)
	}
	for who, learns := range map[string]bool{"cert:publisher": true, "cert:ungranted": true, "cert:other": false} {
		_, err := linktarget.Remote(t.Context(), apitest.RemoteCluster{}, grants.Of(who), "east", "missing")
		if errors.Is(err, topics.ErrNoTopic) != learns || errors.As(err, new(*access.Denial)) == learns {
			t.Errorf("%s: %v", who, err)
		}
	}
}
