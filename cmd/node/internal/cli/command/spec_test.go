package command

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/cluster/logstore"
	"floe/scripts/floetest/memnet"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestRefusedDefaultAddressSuggestsAddrFlag(t *testing.T) {
	// A real node may be running at the default address, so provoke the error at a closed port.
	closed := memnet.RefusingAddress(t)
	s := &Session{Config: client.Config{Addresses: []string{closed}}}
	s.Connect()
	defer s.Close()
	_, err := s.Client.Topics(t.Context())
	if err == nil {
		t.Fatal("Topics succeeded at a closed port")
	}
	for address, want := range map[string]bool{closed: false, defaultAddr: true} {
		s.Config.Addresses = []string{address}
		if got := (&Spec{}).WithHint(s, nil, err); strings.Contains(got.Error(), "--addr or FLOE_ADDR") != want {
			t.Errorf("--addr %s: error = %q, want hint = %t", address, got, want)
		}
	}
}

// Scripts and service managers depend on these codes.
func TestExitCodeMatchesErrorKind(t *testing.T) {
	for want, err := range map[int]error{
		1: Failure(errors.New("refused")),
		2: errors.New("unknown flag"),
		3: Failure(&api.Error{Kind: api.UnknownOutcome}),
		4: Failure(&api.Error{Kind: api.NoQuorum}),
		5: Failure(&api.Error{Kind: api.NoSpace}),
		6: Failure(fmt.Errorf("node n1: %w", &logstore.FailedError{Op: "append", Err: errors.New("input/output error")})),
	} {
		if got := ExitCode(err); got != want {
			t.Errorf("%v: exit code %d, want %d", err, got, want)
		}
	}
}
