package directory

import (
	"testing"

	"floe/transport/clients"
)

func TestOnlyAClientsOwnInboxIsIgnored(t *testing.T) {
	for sub, want := range map[clients.Subscription]bool{
		{Pattern: "_INBOX.k3J9.*"}:          true,
		{Pattern: "_INBOX.>"}:               false,
		{Pattern: "_INBOX.*.1"}:             false,
		{Pattern: "_INBOX.x", ByName: true}: false,
		{Pattern: "orders.new"}:             false,
	} {
		if got := isOwnInbox(sub); got != want {
			t.Errorf("isOwnInbox(%+v) = %v, want %v", sub, got, want)
		}
	}
}
