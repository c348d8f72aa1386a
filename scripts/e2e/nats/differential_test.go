package nats

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// The same bytes go to floe and to nats-server, and every client must receive the same frames from both.
func TestNATSBehavesLikeNATSServer(t *testing.T) {
	t.Parallel()
	ip := floetest.NewIP(t)
	peers.NATSServer(t, ip)
	reference := net.JoinHostPort(ip, "4222")
	c := floetest.StartCluster(t, 2, withNATS)
	waitNATSMesh(t, c.Nodes)
	nodes := []string{natsOf(c.Nodes[0]), natsOf(c.Nodes[1])}

	seeds := 6
	if needs.Soaking("long") {
		seeds = 200
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := &natsScript{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), root: fmt.Sprint("s", seed)}
			c.Nodes[1].Must("create", s.root+".a", s.root+".a.b", s.root+".b.b") // the other subjects are not topics
			// Other nodes learn of an auto-unsubscribe with a delay, so a "no responders" reply would depend on timing.
			// Scripts that use both features therefore run on one node.
			s.limits, s.noResponders = seed%3 != 1, seed%3 != 2
			at := nodes
			if s.limits && s.noResponders {
				at = nodes[:1]
			}
			s.compare(t, newNATSWire(t, natsScriptClients, at...), newNATSWire(t, natsScriptClients, reference))
		})
	}
	for name, input := range natsEdgeCases {
		t.Run(name, func(t *testing.T) {
			input = `CONNECT {"verbose":false,"headers":true,"no_responders":true}` + "\r\n" + strings.ReplaceAll(input, "@", strings.ReplaceAll(name, " ", "-"))
			want := newNATSWire(t, 1, reference).exchange(0, input, 0)
			if got := newNATSWire(t, 1, nodes[0]).exchange(0, input, 0); !slices.Equal(got, want) {
				t.Errorf("sent %.200q\nfloe:        %q\nnats-server: %q", input, got, want)
			}
		})
	}
}

// natsEdgeCases each run on a new connection. @ is replaced by a subject that is unique to the case.
var natsEdgeCases = map[string]string{
	"unknown operation":     "HELLO\r\n",
	"CONNECT without blank": "CONNECT{\"verbose\":false}\r\n",
	"PUB without blank":     "PUB@ 0\r\n\r\n",
	"server operations":     "+OK\r\nINFO {}\r\ninfo{}\r\n",
	"error from the client": "-ERR 'giving up'\r\n",
	"text after PONG":       "PONGPONG\r\n",
	"long line":             "SUB " + strings.Repeat("a", 5000) + " 1\r\n",
	"large payload":         "PUB @ 1048577\r\n",
	"large headers":         "HPUB @ 12 1048577\r\n",
	"empty token":           "SUB @..a 1\r\nSUB .@ 2\r\nSUB @. 3\r\n",
	"tail in the middle":    "SUB @.>.a 1\r\n",
	"wildcard in a token":   "SUB @.a* 1\r\nSUB @.>b 2\r\nPUB @.ab 0\r\n\r\nPUB @.a* 0\r\n\r\nPUB @.>b 0\r\n\r\n",
	"publish to wildcard":   "SUB @.* 1\r\nSUB @.a 2\r\nSUB @.> 3\r\nPUB @.* 0\r\n\r\nPUB @.> 0\r\n\r\n",
	"publish empty token":   "SUB @.> 1\r\nPUB @..a 0\r\n\r\nPUB @.a. 0\r\n\r\n",
	"sid in use":            "SUB @.a 1\r\nSUB @.b 1\r\nPUB @.a 0\r\n\r\nPUB @.b 0\r\n\r\n",
	"unknown sid":           "UNSUB 7\r\nUNSUB 7 1\r\n",
	"limit of zero":         "SUB @ 1\r\nUNSUB 1 0\r\nPUB @ 0\r\n\r\n",
	"limit in a group":      "SUB @ g 1\r\nUNSUB 1 1\r\nPUB @ 1\r\na\r\nPUB @ 1\r\nb\r\n",
	"unsubscribe at once":   "SUB @ 1\r\nPUB @ 1\r\na\r\nUNSUB 1\r\nPUB @ 1\r\nb\r\nSUB @ 2\r\n",
	"unasked pong":          "PONG\r\n",
	"bare line feed":        "SUB @ 1\nPUB @ 1\na\r\n",
	"malformed headers":     "SUB @ 1\r\nHPUB @ 3 5\r\nabcde\r\n",
	"request without inbox": "PUB @ @.inbox 0\r\n\r\n",
	"JetStream":             "SUB @ 1\r\nPUB $JS.API.STREAM.NAMES @ 0\r\n\r\n",
}

const natsScriptClients = 4

// natsScript generates random protocol operations. All its subjects begin with root.
type natsScript struct {
	*rand.Rand
	root                 string
	limits, noResponders bool // enable auto-unsubscribe and "no responders"
	headers              [natsScriptClients]bool
}

func (s *natsScript) compare(t *testing.T, floe, reference *natsWire) {
	var log strings.Builder
	messages := 0
	step := func(client int, input string) {
		fmt.Fprintf(&log, "%d: %.120q\n", client, input)
		want := reference.exchange(client, input, 0)
		if got := floe.exchange(client, input, len(want)); !slices.Equal(got, want) {
			t.Fatalf("%sfloe:        %.200q\nnats-server: %.200q", &log, got, want)
		}
		messages += strings.Count(strings.Join(want, ""), "MSG ")
	}
	for i := range natsScriptClients {
		s.headers[i] = s.IntN(4) > 0
		step(i, fmt.Sprintf(`CONNECT {"protocol":1,"verbose":%t,"pedantic":%t,"echo":%t,"headers":%t,"no_responders":%t}`+"\r\n",
			s.IntN(4) == 0, s.IntN(4) == 0, s.IntN(3) > 0, s.headers[i], s.headers[i] && s.noResponders))
		step(i, s.line("SUB", s.inbox(i), "inbox"))
	}
	for range 250 {
		client := s.IntN(natsScriptClients)
		step(client, s.operation(client))
	}
	if messages < 20 {
		t.Errorf("only %d messages were compared", messages)
	}
}

func (s *natsScript) operation(client int) string {
	sid, group := s.pick("1", "2", "30", "x"), s.pick("g", "h")
	switch n := s.IntN(20); {
	case n < 3:
		return s.line("SUB", s.pattern(), sid)
	case n < 4:
		return s.line("SUB", s.pattern(), group, natsGroupSID+group)
	case n < 7:
		return s.line("UNSUB", s.pick(sid, sid, natsGroupSID+group))
	case n < 9 && s.limits:
		return s.line("UNSUB", sid, s.pick("1", "2", "5"))
	}
	subject, reply := s.subject("a", "b", "ü"), s.pick("", s.inbox(client))
	if s.IntN(10) == 0 {
		subject = s.inbox(s.IntN(natsScriptClients))
	}
	payload := strings.Repeat(s.pick("x", "\r\n", "\x00\xff", "PING\r\n"), s.IntN(1<<s.IntN(14)))
	if !s.headers[client] || s.IntN(2) == 0 {
		return s.line("PUB", subject, reply, fmt.Sprint(len(payload))) + payload + "\r\n"
	}
	headers := "NATS/1.0" + s.pick("", "", " 404 No Messages") + "\r\n"
	for range s.IntN(4) {
		headers += s.pick("cost", "Key", "key", "Floe-Operation") + s.pick(":", ": ") + s.pick("", "1", "a: b ", "%20\xff") + "\r\n"
	}
	headers += "\r\n"
	return s.line("HPUB", subject, reply, fmt.Sprint(len(headers)), fmt.Sprint(len(headers+payload))) + headers + payload + "\r\n"
}

func (s *natsScript) pick(from ...string) string { return from[s.IntN(len(from))] }

func (s *natsScript) inbox(client int) string { return fmt.Sprintf("_INBOX.%s.%d", s.root, client) }

func (s *natsScript) pattern() string { return s.subject("a", "b", "*") + s.pick("", "", ".>") }

func (s *natsScript) subject(tokens ...string) string {
	subject := s.root
	for range (s.IntN(6) + 1) / 2 {
		subject += "." + s.pick(tokens...)
	}
	return subject
}

// line formats a control line with random case and spacing, as the protocol allows.
func (s *natsScript) line(verb string, args ...string) string {
	line := s.pick(verb, verb, strings.ToLower(verb))
	for _, arg := range args {
		if arg != "" {
			line += s.pick(" ", " ", "\t", "  ") + arg
		}
	}
	return line + "\r\n"
}
