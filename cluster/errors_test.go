package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/cluster"
)

// A change that reached Raft before the quorum was lost may have taken effect, so its error must not match NoQuorum.
func TestUnknownDoesNotUnwrapToNoQuorum(t *testing.T) {
	err := fmt.Errorf("create: %w", &cluster.Unknown{Cause: &cluster.NoQuorum{Voters: 3}})
	if errors.As(err, new(*cluster.NoQuorum)) {
		t.Errorf("%v: matches NoQuorum", err)
	}
	if !errors.As(err, new(*cluster.Unknown)) {
		t.Errorf("%v: does not match Unknown", err)
	}
}

// A node whose directory is empty may still have its data on an unmounted disk, so the error suggests checking that.
func TestDuplicateIDSuggestsAnUnmountedDisk(t *testing.T) {
	e := &cluster.DuplicateID{ID: "n3", Address: "h:1", Dir: "d", Detail: ", which does not answer"}
	if got := e.Error(); !strings.Contains(got, "an unmounted disk") || !strings.Contains(got, "floe remove n3`") {
		t.Error(got)
	}
	e.Bound = true
	if got := e.Error(); !strings.Contains(got, "no other node has), and start with another --id") || !strings.Contains(got, "floe remove n3`") {
		t.Error(got)
	}
	e.Detail = " which is running"
	if got := e.Error(); strings.Contains(got, "mounted") {
		t.Error(got)
	}
}
