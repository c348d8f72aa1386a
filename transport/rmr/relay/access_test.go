package relay_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/rmr"
	"floe/transport/rmr/relay"
)

func TestParseAccessValidatesRules(t *testing.T) {
	for text, want := range map[string]string{
		"": "",
		"12010-12099=10.0.0.0/24; 20000=none; *=any":  "",
		"100,110 , 12010 - 12019 = 10.0.0.1,fd00::/8": "",
		"0=any;2147483647=none":                       "",
		"1-9=any;10=none;11-20=any":                   "",
		"12010":                                       `rule "12010": expected TYPES=WHO`,
		"*=any;":                                      `rule "": expected TYPES=WHO`,
		"=any":                                        `rule "=any": "" must be a message type, a range such as 12010-12099, or *`,
		"1,=any":                                      `"" must be a message type`,
		"RIC_SUB_REQ=any":                             `"RIC_SUB_REQ" must be a message type`,
		"-1=any":                                      `"-1" must be a message type`,
		"1-=any":                                      `"1-" must be a message type`,
		"1-2-3=any":                                   `"1-2-3" must be a message type`,
		"0x10=any":                                    `"0x10" must be a message type`,
		"2147483648=any":                              `"2147483648" must be a message type`,
		"12099-12010=any":                             `"12099-12010" ends before it begins`,
		"5=any;5=none":                                "5 is named twice, in 5 and in 5",
		"1-9=any;20=any;5-12=none":                    "5-9 is named twice, in 1-9 and in 5-12",
		"1-9,3=any":                                   "3 is named twice, in 1-9 and in 3",
		"*=any;1=any;*=none":                          `rule "*=none": * is named twice`,
		"1=":                                          `"" must be any, none, an address or a range`,
		"1=10.0.0.0/33":                               `"10.0.0.0/33" must be any`,
		"1=10.0.0":                                    `"10.0.0" must be any`,
		"1=any,gnb1":                                  `"gnb1" must be any`,
		"1=::ffff:10.0.0.1":                           `"::ffff:10.0.0.1" must be any`,
		"1=fe80::1%eth0":                              `"fe80::1%eth0" must be any`,
	} {
		a, err := relay.ParseAccess(text)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
		if err == nil && a.String() != text {
			t.Errorf("ParseAccess(%q).String() = %q", text, a)
		}
	}
}

func access(t testing.TB, text string) relay.Access {
	t.Helper()
	a, err := relay.ParseAccess(text)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// On both listeners, a denied message is dropped and counted whatever source it claims, and its connection stays open.
func TestAccessRulesFilterByTypeAndAddress(t *testing.T) {
	memnet.Test(t, testAccessRulesFilterByTypeAndAddress)
}

func testAccessRulesFilterByTypeAndAddress(t *testing.T) {
	log := &syncbuf.Buffer{}
	to, topic := rawApp(t), "topic:news"
	n := start(t, relay.Config{
		Access: access(t, "10=127.0.0.1; 12010-12099=127.0.0.2,10.0.0.0/8; 30=none; 40=any; *=127.0.0.0/31"),
		Log:    hclog.New(&hclog.LoggerOptions{Output: log}),
	})
	types := []int32{10, 12009, 12010, 12099, 12100, 30, 40, -5}
	var routes []string
	for _, mtype := range types[:len(types)-1] {
		routes = append(routes, fmt.Sprintf("mse | %d | -1 | %s;%s", mtype, to.name, topic))
	}
	n.load(t, routes...)
	passes := map[string][]int32{
		"127.0.0.1": {10, 12009, 12100, 40},
		"127.0.0.2": {12010, 12099, 40},
	}
	published, refused := 0, uint64(0)
	for from, want := range passes {
		messages, topics := dialFrom(t, from, n.rmr), dialFrom(t, from, n.rmrTopics)
		for _, mtype := range types {
			m := text(mtype, from)
			m.Src = []byte("app1:4560") // the source field is not trusted
			write(t, messages, frame(t, m))
			write(t, topics, frame(t, m))
		}
		for _, mtype := range want {
			if got := parse(t, to.next(t)); got.Type != mtype || string(got.Payload) != from {
				t.Errorf("%s: got %d %q, want %d", from, got.Type, got.Payload, mtype)
			}
		}
		published += 2 * len(want)
		eventually(t, "the topic gets them", func() bool { return n.topics.count("news") == published })
	}
	// Each listener refuses type 30, the other address's types, and the types without a rule from 127.0.0.2.
	refused = 2 * (3 + 5)
	// Type -5 is allowed from 127.0.0.1, but has no route.
	eventually(t, "the others are counted", func() bool {
		s := n.Stats().Total.Dropped
		return s[relay.NotAllowed] == refused && s[relay.NoEntry] == 2 && listener(n).Received == 2*uint64(len(types))
	})
	if s := n.Stats(); s.Total.Lost() != refused+2 {
		t.Errorf("unexpected stats: %+v", s)
	}
	balanced(t, n.Stats())
	// Only the first refusal in 10 s is logged for each address and listener.
	if logged := log.String(); strings.Count(logged, "message refused by --rmr-allow") != 4 || strings.Count(logged, "type=12010 peer=127.0.0.1:") != 2 ||
		strings.Count(logged, "type=10 peer=127.0.0.2:") != 2 || strings.Count(logged, "source=app1:4560") != 6 || strings.Count(logged, "no route for its type: type=-5 ") != 2 {
		t.Error(logged)
	}
}

// A reply on an outbound connection passes even if its sender may send nothing. A message on a connection that the same
// sender opens is refused.
func TestRepliesBypassAccessRules(t *testing.T) {
	needs.Loopback(t)
	l := memnet.ListenAt(t, "127.0.0.2:0")
	server := appOn(t, rmr.Config{Listener: l})
	answerAll(t, server)
	n := start(t, relay.Config{Access: access(t, "10=127.0.0.1; *=none")})
	n.load(t, "mse | 10 | -1 | "+l.Addr().String(), "mse | 11 | -1 | "+l.Addr().String())
	listening, _ := app(t)
	for name, caller := range map[string]*rmr.App{"reachable": listening, "unreachable source": appOn(t, rmr.Config{Source: memnet.RefusingAddress(t)})} {
		if r, err := caller.Call(within(t), n.rmr, text(10, "?")); err != nil || r.Type != 11 {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
	nc, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp", n.rmr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	write(t, nc, frame(t, text(11, "by itself")))
	eventually(t, "the message is refused", func() bool { return n.Stats().Total.Dropped[relay.NotAllowed] == 1 })
	if s := n.Stats(); s.Total.Lost() != 1 {
		t.Errorf("unexpected stats: %+v", s.Total)
	}
}

// The rules also apply to health checks, alarms and table data, which the node handles itself.
func TestAccessRulesCoverNodeMessages(t *testing.T) {
	memnet.Test(t, testAccessRulesCoverNodeMessages)
}

func testAccessRulesCoverNodeMessages(t *testing.T) {
	n := start(t, relay.Config{Access: access(t, "100,110=127.0.0.1; *=none")})
	alarm := text(110, `{"identifyingInfo": "drops", "AlarmAction": "RAISE"}`)
	alarm.Src = []byte("app1:4560")
	for _, from := range []string{"127.0.0.2", "127.0.0.1"} {
		nc := dialFrom(t, from, n.rmr)
		for _, m := range [][]byte{frame(t, alarm), frame(t, text(20, "newrt|start\n")), frame(t, text(100, "well?"))} {
			write(t, nc, m)
		}
		if from == "127.0.0.1" {
			if got := parse(t, nextFrame(t, nc)); got.Type != 101 {
				t.Errorf("unexpected result: %+v", got)
			}
		}
	}
	eventually(t, "the others are refused", func() bool { return n.Stats().Total.Dropped[relay.NotAllowed] == 4 })
	if s := n.Stats(); s.HealthChecks != 1 || s.Tables != 0 || len(s.Alarms) != 1 || s.Alarms[0].Times != 1 || s.Total.Lost() != 4 {
		t.Errorf("unexpected stats: %+v", s)
	}
}
