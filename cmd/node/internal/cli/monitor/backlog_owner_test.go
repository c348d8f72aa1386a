package monitor

import (
	"testing"

	"floe/transport/http/api"
)

func TestBacklogOwnerNamesTheReceiver(t *testing.T) {
	for want, b := range map[string]api.Backlog{
		"link A to west/S":                   {Kind: "link", Topic: "A", Receiver: "west/S", Address: "h:1"},
		"subscriber shop/till of A (at h:1)": {Kind: "subscriber", Topic: "A", Receiver: "shop/till", Address: "h:1"},
		`subscriber "a b" of "B C"`:          {Kind: "subscriber", Topic: "B C", Receiver: "a b"},
		"stream nats-2 (billing at h:1)":     {Kind: "stream", Receiver: "nats-2", Name: "billing", Address: "h:1"},
		"node n2":                            {Kind: "node", Receiver: "n2"},
	} {
		if got := backlogOwner(b); got != want {
			t.Errorf("backlogOwner(%+v) = %s, want %s", b, got, want)
		}
	}
}
