package nats

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

// The same bytes go to floe and to nats-server, and every client must receive the same frames from both. The sessions
// avoid the differences that the manual lists, which are checked by their examples.
func TestNATSBehavesLikeNATSServer(t *testing.T) {
	t.Parallel()
	for _, setup := range []natsSetup{{}, {grants: true}, {grants: true, tls: true}} {
		t.Run(fmt.Sprintf("grants=%t,tls=%t", setup.grants, setup.tls), func(t *testing.T) {
			t.Parallel()
			p := startNATSPair(t, setup)
			p.compareSessions(t)
			if setup.grants {
				p.checkDifferences(t)
			} else {
				p.compareEdgeCases(t)
			}
			t.Run("loss of a node", p.compareFailover)
		})
	}
}

func (p *natsPair) compareSessions(t *testing.T) {
	seeds := 6
	if p.grants {
		seeds = 3
	}
	if needs.Soaking("long") {
		seeds = 200
	}
	for seed := range seeds {
		if p.tls {
			seed += seeds
		}
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := &natsScript{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), root: fmt.Sprint("s", seed), pair: p}
			p.admin("create", s.root+".a", s.root+".a.b", s.root+".b.b") // the other subjects are not topics
			// Other nodes learn of an auto-unsubscribe with a delay, so a "no responders" reply would depend on timing.
			// Scripts that use both features therefore run on one node.
			s.limits, s.noResponders = seed%3 != 1, seed%3 != 2
			at := p.floe
			if s.limits && s.noResponders {
				at = at[:1]
			}
			floe := newNATSWire(t, natsScriptClients, p.secure, at...)
			floe.split = rand.New(rand.NewPCG(uint64(seed), 1))
			s.compare(t, floe, newNATSWire(t, natsScriptClients, p.secure, p.reference[0]))
		})
	}
}

func (p *natsPair) compareEdgeCases(t *testing.T) {
	for name, input := range natsEdgeCases {
		t.Run(name, func(t *testing.T) {
			input = `CONNECT {"verbose":false,"headers":true,"no_responders":true}` + "\r\n" + strings.ReplaceAll(input, "@", strings.ReplaceAll(name, " ", "-"))
			want := newNATSWire(t, 1, nil, p.reference[0]).exchange(0, input, 0)
			if got := newNATSWire(t, 1, nil, p.floe[0]).exchange(0, input, 0); !slices.Equal(got, want) {
				t.Errorf("sent %.200q\nfloe:        %q\nnats-server: %q", input, got, want)
			}
		})
	}
}

// differenceRow matches the input and the two results in a row of the manual's table.
var differenceRow = regexp.MustCompile("(?m)^\\| [^|]+ \\| `([^|]+)` \\| ([^|]+) \\| ([^|]+) \\|$")

func (p *natsPair) checkDifferences(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/nats-protocol.md")
	_, section, _ := strings.Cut(string(page), "## Differences from nats-server")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := differenceRow.FindAllStringSubmatch(section, -1)
	if len(rows) == 0 || len(rows) != strings.Count(section, "\n|")-2 {
		t.Fatalf("%d rows: %v", len(rows), err)
	}
	for _, row := range rows {
		t.Run(row[1], func(t *testing.T) {
			input := `CONNECT {"verbose":false` + p.credentials("example") + "}\r\n" + strings.ReplaceAll(row[1]+"; ", "; ", "\r\n")
			for address, cell := range map[string]string{p.reference[0]: row[2], p.floe[0]: row[3]} {
				frames := newNATSWire(t, 1, p.secure, address).exchange(0, input, 0)
				got := cmp.Or(strings.NewReplacer("0: ", "", "\r\n", "; ").Replace(strings.Join(frames, "")), "nothing")
				want := strings.ReplaceAll(regexp.QuoteMeta(strings.ReplaceAll(cell, "`", "")), `\.\.\.`, ".+")
				if !regexp.MustCompile("^" + want + "(; )?$").MatchString(got) {
					t.Errorf("got %s, want %s", got, cell)
				}
			}
		})
	}
}

// compareFailover kills the node of ten nats.go subscribers that have default options. All must move, on both servers.
func (p *natsPair) compareFailover(t *testing.T) {
	for i, addresses := range [][]string{p.reference, p.floe} {
		var subscribers []natsSub
		var clients []natsClient
		for range 10 {
			conn, err := p.dial(addresses[0])
			c := natsClient{conn, t}
			c.must(err)
			defer c.Close()
			clients, subscribers = append(clients, c), append(subscribers, c.sub("news"))
		}
		p.killFirst[i]()
		for _, c := range clients {
			c.waitReconnected()
		}
		clients[0].pub("news", "after the failover")
		for _, s := range subscribers {
			s.expect("after the failover")
		}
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
	pair                 *natsPair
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
		step(i, fmt.Sprintf(`CONNECT {"protocol":1,"verbose":%t,"pedantic":%t,"echo":%t,"headers":%t,"no_responders":%t%s}`+"\r\n",
			s.IntN(4) == 0, s.IntN(4) == 0, s.IntN(3) > 0, s.headers[i], s.headers[i] && s.noResponders,
			s.pair.credentials(s.pick("all", "listed", "private", "service"))))
		step(i, s.line("SUB", s.inbox(i), "inbox"))
	}
	// Grants may refuse most operations of a session, which then goes on until it has compared enough.
	const minSteps, maxSteps, minMessages = 250, 1000, 20
	for steps := 0; steps < minSteps || messages < minMessages && steps < maxSteps; steps++ {
		client := s.IntN(natsScriptClients)
		step(client, s.operation(client, reference.replies[client] != ""))
	}
	if messages < minMessages {
		t.Errorf("only %d messages were compared", messages)
	}
}

func (s *natsScript) operation(client int, canAnswer bool) string {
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
	switch n := s.IntN(10); {
	case n == 0 && !s.pair.grants:
		subject = s.inbox(s.IntN(natsScriptClients))
	case n > 7 && canAnswer:
		subject = natsLastReply
	}
	burst := s.publish(client, subject, reply)
	for last, n := burst, s.IntN(1<<s.IntN(6)); n > 0 && len(burst) < 64<<10; n-- {
		if s.IntN(4) == 0 {
			last = s.publish(client, subject, reply)
		}
		burst += strings.Replace(last, "xx", fmt.Sprintf("%02d", n), 1) // the same size, and a visible order
	}
	return burst
}

func (s *natsScript) publish(client int, subject, reply string) string {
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

// pattern returns one that a grant permits either completely or not at all.
func (s *natsScript) pattern() string {
	pattern := s.subject("a", "b", "*") + s.pick("", "", ".>")
	if s.pair.grants {
		return s.root + s.pick(".a", ".a", ".b") + strings.TrimPrefix(pattern, s.root)
	}
	return pattern
}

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
