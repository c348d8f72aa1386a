package federation_test

import (
	"errors"
	"fmt"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/federation"
)

// restart replaces the node's Federation with a new one. certName is empty for a node without TLS.
func (m *member) restart(t *testing.T, certName, addr string) {
	m.Federation = federation.New(federation.Config{
		Cluster: m, CertName: certName, LinkProxy: func(*topics.Topic) []byte { return nil },
	})
	m.move(t, addr)
}

// linked returns two clusters with TLS and a link from west to east.
func linked(t *testing.T) (west, east *member) {
	w := newNetwork()
	west, east = w.cluster(t, "west-id", "w:1"), w.cluster(t, "east-id", "e:1")
	east.restart(t, "east", "e:1")
	east.do(t, fsm.CreateTopic{Name: "b"})
	west.do(t, fsm.CreateTopic{Name: "a"})
	west.do(t, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "east-id", Addresses: []string{"e:1"}}})
	remote, err := west.Topic(t.Context(), "east", "b")
	if err != nil {
		t.Fatal(err)
	}
	west.do(t, fsm.Link{From: "a", Remote: &remote})
	west.restart(t, "west", "w:1")
	return west, east
}

func (m *member) wantEncryption(t *testing.T, want string) {
	t.Helper()
	if got := fmt.Sprint(m.Encryption(t.Context())); got != want {
		t.Errorf("Encryption = %s, want %s", got, want)
	}
}

func TestEncryptionOfOtherClusterIsNeverUndone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := linked(t)
		west.wantEncryption(t, "map[east-id:true]")
		if west.CheckCertificate("east-id", "east") != nil ||
			!errors.Is(west.CheckCertificate("east-id", "north"), federation.ErrOtherCluster) {
			t.Error("CheckCertificate does not accept exactly the cluster east")
		}

		east.restart(t, "", "e:1")
		if _, err := west.Topic(t.Context(), "east", "b"); err != nil || !west.AcceptsLinks("east-id") {
			t.Errorf("after a response without TLS: AcceptsLinks = %t, %v", west.AcceptsLinks("east-id"), err)
		}
	})
}

func TestEncryptionOfUnreachableClusterIsUnknownOnlyWithTLS(t *testing.T) {
	west, east := linked(t)
	east.move(t, "e:2")
	west.wantEncryption(t, "map[]")
	west.restart(t, "", "w:1")
	west.wantEncryption(t, "map[east-id:false]")
}
