package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"floe/cluster/logstore"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestRefusedDefaultAddressSuggestsAddrFlag(t *testing.T) {
	// A real node may be running at the default address, so provoke the error at a closed port.
	closed := hostPort(&unreachableSubscriber(t).Endpoints[0])
	s := &session{config: client.Config{Addresses: []string{closed}}}
	s.connect()
	defer s.close()
	_, err := s.client.Topics(t.Context())
	if err == nil {
		t.Fatal("Topics succeeded at a closed port")
	}
	for address, want := range map[string]bool{closed: false, defaultAddr: true} {
		s.config.Addresses = []string{address}
		if got := (&command{}).withHint(s, nil, err); strings.Contains(got.Error(), "--addr or FLOE_ADDR") != want {
			t.Errorf("--addr %s: error = %q, want hint = %t", address, got, want)
		}
	}
}

func TestOnlyReadsWithoutQuorumSuggestStale(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"error":{"kind":"no_quorum","message":"no quorum"}}`)
	}))
	defer node.Close()
	for command, want := range map[string]bool{
		"topics": true, "links A": true, "access default": true, "routes listeners": true,
		"topics --stale": false, "create A": false, "access default deny": false, "routes listeners add h:1": false,
	} {
		exit, _, stderr := runIn(t.Context(), nil, append(strings.Fields(command), "--addr", node.URL)...)
		if exit != api.ExitUnreachable || strings.Contains(stderr, "--stale") != want {
			t.Errorf("%s: exit %d, %s", command, exit, stderr)
		}
	}
}

// Scripts and service managers depend on these codes.
func TestExitCodeMatchesErrorKind(t *testing.T) {
	for want, err := range map[int]error{
		1: failure{errors.New("refused")},
		2: errors.New("unknown flag"),
		3: failure{&api.Error{Kind: api.UnknownOutcome}},
		4: failure{&api.Error{Kind: api.NoQuorum}},
		5: failure{&api.Error{Kind: api.NoSpace}},
		6: failure{fmt.Errorf("node n1: %w", &logstore.FailedError{Op: "append", Err: errors.New("input/output error")})},
	} {
		if got := exitCode(err); got != want {
			t.Errorf("%v: exit code %d, want %d", err, got, want)
		}
	}
}

// The record of a restore is always truncated. Any other record is truncated only if it is too large.
func TestTruncatedHistoryRecordStatesReason(t *testing.T) {
	for op, want := range map[string]string{"restore": "text (floe revert cannot undo a restore)", "routes": "text (too large to record completely)"} {
		if line := recordLine(&api.Record{Op: op, Text: "text", Cut: true}); !strings.HasSuffix(line, "\t"+want) {
			t.Errorf("%s: %q, want %q", op, line, want)
		}
	}
}
