package linktarget_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	"floe/transport/federation"
	"floe/transport/http/internal/linktarget"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

func TestRefusedConversionNamesItsCauseAndAWayThatNeedsNoResponse(t *testing.T) {
	old, err := icelink.Target(icelink.Identity("West", "X"), "ssl -h west -p 10001")
	if err != nil {
		t.Fatal(err)
	}
	cluster := apitest.EmptyGroup()
	cluster.Must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion},
		fsm.CreateTopic{Name: "A"}, fsm.Link{From: "A", Remote: old})
	refuses := func(context.Context, *proto.Proxy, topics.Remote) (bool, error) {
		return false, errors.New("tls: bad certificate")
	}
	convertAs := func(name string) (topics.Identity, error) {
		link := linktarget.ClusterLink{From: "A", Replace: true, Peer: fsm.Peer{Name: name, ID: "w", Instance: "West"},
			To: topics.Remote{Identity: federation.Identity(name, "X"), Cluster: "w", Topic: 7}}
		return link.Identity(t.Context(), cluster.View(), refuses)
	}

	_, err = convertAs("plant")
	for _, want := range []string{"tls: bad certificate", "`floe clusters add West HOST:7400` and `floe link A West/X --replace`"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("under another name: got %v, want %q", err, want)
		}
	}
	if identity, err := convertAs("West"); err != nil || identity != old.Identity {
		t.Errorf("under the instance name: got %v and %v, want the identity of the old link", identity, err)
	}
}
