package rpc

import (
	"context"
	"slices"
	"testing"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
)

func TestOnlyOpenMethodsServeNonMembersAndOutdatedAuthority(t *testing.T) {
	c := fakecluster.New(fsm.New(fsm.Config{}))
	c.Commit(fsm.Init{ClusterID: "c", Version: fsm.Version7})
	withdrawal, err := c.Commit(fsm.SetAccessDefault{Deny: true})
	if err != nil {
		t.Fatal(err)
	}
	e := &Endpoint{ID: "n1", State: c.State, Life: lifecycle.NewMachine("", logstore.Identity{ClusterID: "c"}, false)}
	e.Admit = func(node, _ string) error {
		if node == "former" {
			return Refuse(CodeNotMember, "removed")
		}
		return nil
	}
	echo := func(_ context.Context, _ string, body []byte) ([]byte, error) { return body, nil }
	e.Handle("closed", echo)
	e.HandleOpen("open", echo)
	for _, call := range []struct {
		node, method string
		authority    uint64
		code         string
	}{
		{"n2", "closed", 0, ""},
		{"n2", "closed", withdrawal.Index, ""},
		{"n2", "closed", withdrawal.Index - 1, CodeOutdated},
		{"former", "closed", 0, CodeNotMember},
		{"former", "open", withdrawal.Index - 1, ""},
	} {
		request := slices.Concat(encodeAuthority(call.authority), encodeHeader(call.node, "c"), []byte("body"))
		reply, err := e.Serve(t.Context(), nil, call.method, request)
		if CodeOf(err) != call.code || (string(reply) == "body") != (call.code == "") {
			t.Errorf("%+v: %q, %v", call, reply, err)
		}
	}
	if _, err := e.Serve(t.Context(), nil, "closed", encodeAuthority(1)[:5]); CodeOf(err) != CodeInvalid {
		t.Errorf("a truncated index: %v", err)
	}
}
