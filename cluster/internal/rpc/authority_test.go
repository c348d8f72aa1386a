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
	c.Commit(fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion})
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
		request := slices.Concat(authority{index: call.authority}.encode(), encodeHeader(call.node, "c"), []byte("body"))
		reply, err := e.Serve(t.Context(), nil, call.method, request)
		if CodeOf(err) != call.code || (string(reply) == "body") != (call.code == "") {
			t.Errorf("%+v: %q, %v", call, reply, err)
		}
	}
	if _, err := e.Serve(t.Context(), nil, "closed", (authority{index: 1}).encode()[:5]); CodeOf(err) != CodeInvalid {
		t.Errorf("a truncated index: %v", err)
	}
}

func FuzzAuthority(f *testing.F) {
	sent := authority{7, &fsm.Author{Name: "token:a", Access: [2]uint64{1<<64 - 1, 2}}}
	request := append(sent.encode(), "rest"...)
	if got, rest := cutAuthority(request); got.index != sent.index || *got.author != *sent.author || string(rest) != "rest" {
		f.Errorf("got %+v and %q", got, rest)
	}
	for size := range request {
		f.Add(request[:size])
	}
	f.Fuzz(func(t *testing.T, request []byte) {
		if _, rest := cutAuthority(slices.Clip(request)); !slices.Equal(rest, request[len(request)-len(rest):]) {
			t.Errorf("the rest is %q", rest)
		}
	})
}
