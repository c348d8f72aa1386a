package web

import (
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

func TestPageStaysRightBetweenPolls(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	for _, story := range []string{"quickChanges", "repeatedRequest", "tokenWhileDown", "replacedTopic"} {
		t.Run(story, func(t *testing.T) {
			t.Parallel()
			n := floetest.StartNode(t, "n1")
			apply(t, n, "create Zürich audit; link Zürich audit")
			runBrowser(t, story, n, nil)
		})
	}
}

// The list of failed events waits for every node, and so for seconds if one is frozen.
func TestPageDoesNotWaitForTheFailedEvents(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	apply(t, n, "create orders; policy set orders --durable")
	runBrowser(t, "slowFailedEvents", n, nil)
}

func TestPageWithdrawsARevertPreviewWhenTheGrantNarrows(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	status, err := n.Client(floetest.Patience).Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	n.Must("create", "secret")
	n.Must("create", "mine")
	root, wide := addTokens(t, n, "--role operate")
	n.Must("token", "add", "unrelated", "--role", "operate", "--token-file", harness.TempFile(t, root))
	runBrowser(t, "narrowedPreview", n, map[string]any{"root": root, "wide": wide, "before": status.AppliedIndex})
}
