package server

import (
	"context"
	"strconv"
	"syscall"
	"testing"

	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
)

// probingPeers is a cluster with a letter for each node, of which the first is the caller. A voter reaches the object (y),
// does not (n), cannot be called (x) or never responds (?). A dash is a non-voter, which does not reach it.
type probingPeers struct {
	peercall.Peers
	nodes string
}

func (probingPeers) ID() string { return "0" }

func (p probingPeers) View() *fsm.View {
	v := new(fsm.View)
	for i, letter := range p.nodes {
		v.Servers = append(v.Servers, fsm.Server{ID: strconv.Itoa(i), Voter: letter != '-'})
	}
	return v
}

func (p probingPeers) Call(ctx context.Context, node, _ string, _ []byte) ([]byte, error) {
	i, _ := strconv.Atoi(node)
	switch p.nodes[i] {
	case 'x':
		return nil, syscall.EHOSTUNREACH
	case '?':
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return strconv.AppendBool(nil, p.nodes[i] == 'y'), nil
}

func TestOnlyAMajorityOfVotersConfirmsThatASubscriberIsUnreachable(t *testing.T) {
	for nodes, want := range map[string]struct{ reachable, asked bool }{
		"n":     {},
		"nxx":   {},
		"nxx--": {},
		"nnxx":  {},
		"nnxxx": {},
		"-nxx":  {},
		"-n":    {asked: true},
		"nn?":   {asked: true},
		"nnn??": {asked: true},
		"ny?":   {reachable: true, asked: true},
		"nny??": {reachable: true, asked: true},
	} {
		reachable, asked := askVoters(probingPeers{nodes: nodes})(t.Context(), nil)
		if reachable != want.reachable || asked != want.asked {
			t.Errorf("%s: reachable %v, asked %v; want %+v", nodes, reachable, asked, want)
		}
	}
}
