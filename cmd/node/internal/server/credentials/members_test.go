package credentials

import (
	"slices"
	"testing"

	"floe/topics"
	"floe/transport/certs"
)

func TestMemberHasItsCurrentCertificateOrThoseLastSeen(t *testing.T) {
	holder := func(id string) certs.Holder {
		return certs.Holder{Principal: "cert:" + id, Credential: topics.Credential{ID: id}}
	}
	saw := func(id string) presented { return presented{LastSeen: map[string]certs.Holder{"down": holder(id)}} }
	replies := map[string]presented{"n1": saw("a"), "n2": saw("b"), "n3": saw("a"), "older": {}}
	got := append(lastSeenCertificates("down", replies), lastSeenCertificates("unseen", replies)...)
	got = append(got, currentCertificate("up", presented{Own: "a", Nodes: []certs.Holder{holder("a"), holder("b")}}))
	want := []certs.Member{
		{Node: "down", Silent: true, ID: "a", Principal: "cert:a"},
		{Node: "down", Silent: true, ID: "b", Principal: "cert:b"},
		{Node: "unseen", Silent: true},
		{Node: "up", ID: "a", Principal: "cert:a"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
