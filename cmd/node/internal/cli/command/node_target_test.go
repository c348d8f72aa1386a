package command

import (
	"testing"

	"floe/transport/http/api"
)

func TestLoopbackAddressOfAnotherMachineIsNotAsked(t *testing.T) {
	r := identity{address: "https://10.0.0.1:7480", status: api.Status{Members: []api.Member{
		{ID: "n2", Addresses: map[string][]string{"http": {"127.0.0.1:7480", "10.0.0.2:7480"}}}}}}
	if got := r.addressesOf("n2"); len(got) != 1 || got[0] != "https://10.0.0.2:7480" {
		t.Errorf("addressesOf = %q, want only https://10.0.0.2:7480", got)
	}
}
