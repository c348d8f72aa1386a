package cli

import (
	"strings"
	"testing"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// Who finds nobody at the default address is told how to name another.
func TestWayOutOfTheDefaultAddress(t *testing.T) {
	const nobody = "127.0.0.1:1" // a node may well run at the default one
	s := &session{config: client.Config{Addresses: []string{nobody}}}
	s.connect()
	defer s.close()
	_, err := s.client.Topics(t.Context())
	if err == nil {
		t.Fatal("somebody answers")
	}
	for address, want := range map[string]bool{nobody: false, defaultAddr: true} {
		got := (&command{}).withWayOut(s, &api.Error{Kind: api.Unreachable, Message: strings.ReplaceAll(err.Error(), nobody, address)})
		if strings.Contains(got.Error(), "--addr or FLOE_ADDR") != want {
			t.Error(got)
		}
	}
}
