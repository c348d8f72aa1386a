package http_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/internal/failed"
)

// actionFixture has tokens that are named after their role, or after the actions that they have on the topic a.x. It
// records the recipients of redelivered events.
func actionFixture(t *testing.T, dir *failed.Dir) (*fixture, *[]delivery.Recipient) {
	var recipients []delivery.Recipient
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.Failed = dir
		c.Redeliver = func(_ context.Context, to delivery.Recipient, _ api.Publish) error {
			if to.Identity.Name == "gone" {
				return delivery.ErrReceiverGone
			}
			recipients = append(recipients, to)
			return nil
		}
	})
	w.group.Must(tokenNamed("publisher", fsm.RolePublish), tokenNamed("operator", fsm.RoleOperate))
	topic := []string{"a.x"}
	for name, g := range map[string]access.Grant{
		"manage":            {Manage: topic},
		"manage-publish":    {Manage: topic, Publish: topic},
		"manage-subscribe":  {Manage: topic, Subscribe: topic},
		"publish-subscribe": {Publish: topic, Subscribe: topic, Manage: []string{"other"}},
	} {
		g.Who = access.Token(name)
		w.group.Must(tokenNamed(name, fsm.RoleOperate), fsm.SetGrant{Grant: g})
	}
	return w, &recipients
}

func TestEventForOneReceiverNeedsTheRoleOperateAndManageAndPublish(t *testing.T) {
	w, recipients := actionFixture(t, nil)
	for token, denial := range map[string]string{
		"operator": "", "manage-publish": "",
		"publisher": "needs the role operate", "publish-subscribe": "lacks manage", "manage-subscribe": "lacks publish",
	} {
		for _, path := range []string{"/v1/events", "/v1/events/lines"} {
			for _, field := range []string{"subscriber", "link"} {
				*recipients = nil
				var want []delivery.Recipient
				if denial == "" {
					want = append(want, delivery.Recipient{Identity: topics.Identity{Name: "s"}, Link: field == "link"})
				}
				got := w.withToken(t, token, fmt.Sprintf(`POST %s {"topic":"a.x",%q:"s"}`, path, field))
				if !strings.Contains(got, denial) || !slices.Equal(*recipients, want) {
					t.Errorf("%s, %s, %s: delivered to %v: %s", token, path, field, *recipients, got)
				}
			}
		}
	}
}

func TestEventForOneReceiverMustNameOneThatExists(t *testing.T) {
	w, recipients := actionFixture(t, nil)
	for body, want := range map[string]api.Kind{
		`{"topic":"a.x","subscriber":"s","link":"s"}`: api.BadRequest,
		`{"subject":"a.x","subscriber":"s"}`:          api.BadRequest,
		`{"topic":"a.x","subscriber":"gone"}`:         api.NoSubscriber,
		`{"topic":"a.x","link":"gone"}`:               api.NoSuchLink,
	} {
		if got := w.withToken(t, "root", "POST /v1/events "+body); !strings.Contains(got, string(want)) || len(*recipients) > 0 {
			t.Errorf("%s: delivered to %v: %s", body, *recipients, got)
		}
	}
}
