package http_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// probeByAdapter takes the adapter "east" for the cluster east, "dead" for a silent server, and any other for a third.
func probeByAdapter(_ context.Context, topic *proto.Proxy, _ topics.Remote) (bool, error) {
	if topic.AdapterID == "dead" {
		return false, errors.New("connection refused")
	}
	return topic.AdapterID == "east", nil
}

func TestLinkToAClusterReplacesOnlyTheLinkThatLeadsThere(t *testing.T) {
	east, _ := apitest.RemoteCluster{}.Discover(t.Context(), "east", []string{"east:7400"})
	east.Instance = "IceStorm"
	toCluster := func(category, id string) *topics.Remote {
		return &topics.Remote{Identity: icelink.Identity(category, "X"), Cluster: id, Topic: 7}
	}
	const (
		add     = `POST /v1/links {"from":"a.x","to":"east/X"}`
		replace = `POST /v1/links {"from":"a.x","to":"east/X","replace":true}`
		apply   = `POST /v1/apply {"script":"link a.x east/X 5"}`
		unlink  = `DELETE /v1/links?from=a.x&to=east/X`
	)
	kept, converted, second := []string{"old 5"}, []string{"old 5 to east"}, []string{"old 5", "new 0 to east"}

	for name, c := range map[string]struct {
		old              *topics.Remote
		request, refusal string
		links            []string
	}{
		"instance name":              {old: iceTarget("IceStorm", "X", "@east"), request: replace, links: converted},
		"instance name, no replace":  {old: iceTarget("IceStorm", "X", "@east"), request: add, refusal: "floe link a.x east/X --replace", links: kept},
		"instance name, script":      {old: iceTarget("IceStorm", "X", "@east"), request: apply, refusal: "arrive twice", links: kept},
		"instance name, other site":  {old: iceTarget("IceStorm", "X", "@other"), request: replace, links: second},
		"instance name, silent":      {old: iceTarget("IceStorm", "X", "@dead"), request: replace, refusal: "leave out --replace", links: kept},
		"instance name, silent, add": {old: iceTarget("IceStorm", "X", "@dead"), request: add, links: second},
		"own name":                   {old: iceTarget("east", "X", "@east"), request: replace, links: converted},
		"own name, script":           {old: iceTarget("east", "X", "@east"), request: apply, links: converted},
		"own name, silent":           {old: iceTarget("east", "X", "@dead"), request: replace, links: converted},
		"own name, other site":       {old: iceTarget("east", "X", "@other"), request: replace, refusal: "under a new name", links: kept},
		"own name, other, script":    {old: iceTarget("east", "X", "@other"), request: apply, refusal: "under a new name", links: kept},
		"converted":                  {old: toCluster("IceStorm", east.ID), request: replace, links: converted},
		"converted, no replace":      {old: toCluster("IceStorm", east.ID), request: add, refusal: "link_exists", links: converted},
		"converted, script":          {old: toCluster("IceStorm", east.ID), request: apply, links: converted},
		"converted, unlink":          {old: toCluster("IceStorm", east.ID), request: unlink},
		"converted, other topic": {old: &topics.Remote{Identity: icelink.Identity("IceStorm", "Y"), Cluster: east.ID, Topic: 8},
			request: replace, links: []string{"old 5 to east", "new 0 to east"}},
		"converted to another": {old: toCluster("east", "other"), request: replace, refusal: "leads to another cluster", links: kept},
	} {
		t.Run(name, func(t *testing.T) {
			w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.ProbeIceLink = probeByAdapter })
			w.group.Must(fsm.SetCluster{Cluster: east}, fsm.Link{From: "a.x", Remote: c.old, Cost: 5})
			serial := w.group.View().Graph.Topic("a.x").Links[0].Serial

			got := w.withToken(t, "root", c.request)
			if refused := strings.Contains(got, `"error"`); refused != (c.refusal != "") || !strings.Contains(got, c.refusal) {
				t.Errorf("got %s, want the refusal %q", got, c.refusal)
			}

			var links []string
			for _, l := range w.group.View().Graph.Topic("a.x").Links {
				text := fmt.Sprint("new ", l.Cost)
				if l.Serial == serial { // and so it has its backlog
					text = fmt.Sprint("old ", l.Cost)
				}
				if l.Remote.Cluster == east.ID {
					text += " to east"
				}
				links = append(links, text)
			}
			if diff := cmp.Diff(c.links, links); diff != "" {
				t.Errorf("links (-want +got):\n%s", diff)
			}
		})
	}
}
