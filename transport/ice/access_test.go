package ice

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"maps"
	"slices"

	"floe/fsm"
	"floe/scripts/floetest/poll"
	"floe/transport/ice/proto"
)

func TestParseAccessValidatesRules(t *testing.T) {
	for text, want := range map[string]string{
		"":                                    "",
		"change=cert; publish = any":          "",
		"create,destroy=10.0.0.0/8,cert:root": "",
		"change=none;create=any":              "",
		"change":                              `rule "change": expected WHAT=WHO`,
		"alter=any":                           `"alter" is neither an operation of IceStorm nor one of read, publish, subscribe, change`,
		"change=10.0.0.1":                     `"10.0.0.1" must be any, none, cert`,
		"change=":                             `"" must be any`,
		"change=cert:":                        `"cert:" must be any`,
		"create=any;create=none":              "duplicate rule for create",
		"read=any;read=none":                  "duplicate rule for read",
		"change=any;":                         "WHAT=WHO",
	} {
		a, err := ParseAccess(text)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
		if err == nil && a.String() != text {
			t.Errorf("ParseAccess(%q).String() = %q", text, a)
		}
		if cert := strings.Contains(text, "cert"); err == nil && a.Certificates() != cert {
			t.Errorf("%q: Certificates() = %v, want %v", text, !cert, cert)
		}
	}
}

func TestEveryOperationHasAnAccessCategory(t *testing.T) {
	all := []string{publishing}
	all = slices.AppendSeq(all, maps.Keys(managerType.Operations))
	all = slices.AppendSeq(all, maps.Keys(topicOperations()))
	all = slices.AppendSeq(all, maps.Keys(linkType.Operations))
	for _, o := range all {
		if categoryOf[o] == "" {
			t.Errorf("operation %s has no category", o)
		}
	}
	if len(all) != len(categoryOf) {
		t.Errorf("operations with a category = %d, want %d", len(categoryOf), len(all))
	}
}

// Forbidden requests get an explanatory exception or, as datagrams, are dropped. Other requests still work. Events are
// recognized by their target object, not by their operation name.
func TestAccessRulesRejectForbiddenRequests(t *testing.T) {
	for _, tt := range []struct {
		rules                   string
		create, list, publishes bool
	}{
		{"", true, true, true},
		{"change=none", false, true, true},
		{"change=any", true, true, true},
		{"change=cert", false, true, true},
		{"change=127.0.0.0/8", true, true, true},
		{"change=10.0.0.0/8,::1/128", false, true, true},
		{"change=none;create=127.0.0.1/32", true, true, true},
		{"create=none;change=any", false, true, true},
		{"read=none", true, false, true},
		{"publish=none", true, true, false},
		{"publish=10.0.0.0/8", true, true, false},
		{"publish=cert:root,127.0.0.1/32", true, true, true},
	} {
		t.Run(tt.rules, func(t *testing.T) {
			access, err := ParseAccess(tt.rules)
			if err != nil {
				t.Fatal(err)
			}
			f := startService(t, newGroup(t, "IceStorm", fsm.CreateTopic{Name: "A"}), func(c *Config) { c.Access = access })
			c := f.dial(t)
			check := func(what string, want bool, err error) {
				t.Helper()
				switch {
				case want && err != nil:
					t.Errorf("%s: %v", what, err)
				case !want && (err == nil || !strings.Contains(err.Error(), what+" is not allowed for 127.0.0.1:") || !strings.Contains(err.Error(), "--ice-allow")):
					t.Errorf("%s: got %v, want a refusal", what, err)
				}
			}
			r := c.call(manager, "create", proto.ModeNormal, str("B"))
			check("create", tt.create, r.Err())
			if there := f.group.View().Graph.Topic("B") != nil; there != tt.create {
				t.Errorf("topic B exists = %v, want %v", there, tt.create)
			}
			r = c.call(manager, "retrieveAll", proto.ModeIdempotent, func(b []byte) []byte { return b })
			check("retrieveAll", tt.list, r.Err())
			r = c.call(obj("IceStorm", "A.publish"), "create", proto.ModeNormal, str("x"))
			check("publish", tt.publishes, r.Err())
			if got := len(f.hub.list()); (got == 1) != tt.publishes {
				t.Errorf("%d events", got)
			}
			ping := c.call(obj("IceStorm", "topic.A"), "ice_ping", proto.ModeNormal, func(b []byte) []byte { return b })
			if ping.Err() != nil {
				t.Errorf("ping: %v", ping.Err())
			}

			udp, err := net.Dial("udp", f.udp)
			if err != nil {
				t.Fatal(err)
			}
			defer udp.Close()
			before := f.Refused()["publish"]
			if _, err := udp.Write(request(0, obj("IceStorm", "A.publish"), "tick", proto.ModeNormal, str("x"))); err != nil {
				t.Fatal(err)
			}
			poll.Until(t, "the datagram is taken or refused", func() bool {
				return tt.publishes && len(f.hub.list()) == 2 || !tt.publishes && f.Refused()["publish"] == before+1
			})
			want := map[bool]uint64{false: 1}
			if got := fmt.Sprint(f.Refused()["change"], f.Refused()["read"]); got != fmt.Sprint(want[tt.create], want[tt.list]) {
				t.Errorf("refused changes and reads: %s", got)
			}
		})
	}
}
