package nats

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"floe/transport/internal/readbuf"
)

// parseAll returns a description of each operation in r, followed by the parse error, if any.
func parseAll(t *testing.T, r io.Reader) (all []string) {
	in := readbuf.Buffer{Busy: busyInput}
	var b []byte
	for end := error(nil); end == nil; {
		b, end = in.Read(r, b)
		for p := (parser{maxPayload: 5000}); ; {
			n, err := p.next(b)
			if err != nil {
				return append(all, err.Error())
			}
			if b = b[n:]; n == 0 {
				break
			}
			if bytes.ContainsAny(slices.Concat(p.subject, p.msg.Reply, p.group, p.id), " \t\r\n") {
				t.Fatalf("a field contains whitespace: %+v", p.operation)
			}
			text := verbs[p.verb]
			switch p.verb {
			case verbPub, verbHPub:
				text += fmt.Sprintf("|%s|%s|%s|%s", p.subject, p.msg.Reply, p.msg.Data[:p.msg.Header], p.msg.Data[p.msg.Header:])
			case verbSub:
				text += fmt.Sprintf("|%s|%s|%s", p.subject, p.group, p.id)
			case verbUnsub:
				text += fmt.Sprintf("|%s|%d", p.id, p.after)
			case verbConnect:
				text += "|" + string(p.options)
			}
			all = append(all, text)
		}
	}
	return all
}

var parseCases = [][2]string{
	{"CONNECT { }\r\nping\nPong\r\n", "CONNECT|{ }, PING, PONG"},
	{"PUB a r 1\r\nx\r\nPUB a r 1\r\ny\r\npub\ta  0 \r\n\r\n", "PUB|a|r||x, PUB|a|r||y, PUB|a|||"},
	{"HPUB a 1 3\r\nh\r\n\r\nSUB b 1\r\nHPUB a 1 3\r\nhxy\r\n", "HPUB|a||h|\r\n, SUB|b||1, HPUB|a||h|xy"},
	{"SUB a g 1\r\nUNSUB 1 5\r\nUNSUB 1\r\nPUB a 5\r\nhel", "SUB|a|g|1, UNSUB|1|5, UNSUB|1|0"},
	{"PUB a 5000\r\n" + strings.Repeat("x", 5000) + "\r\n", "PUB|a|||" + strings.Repeat("x", 5000)},
	{"PUB a 5001\r\n", string(errPayload)},
	{"PUB a -1\r\n", string(errSyntax)},
	{"PUB a 18446744073709551617\r\n", string(errSyntax)},
	{"HPUB a 2 1\r\n", string(errSyntax)},
	{"SUB a b c d e f\r\n", string(errSyntax)},
	{"PUB a 1\r\nxy\r\n", string(errOperation)},
	{"CONNECT{}\r\n+ok\r\nINFO {}\r\n-ERR 'x'\r\nPU", "CONNECT|{}, +OK, INFO, -ERR"},
	{"PING\r\nZ", "PING, " + string(errOperation)},
	{"PUBa", string(errOperation)},
	{"GET / HTTP/1.1\r\n", string(errOperation)},
	{"SUB " + strings.Repeat("a", maxLine-1) + " 1\r\n", string(errLine)},
	{"PUB " + strings.Repeat("a", maxLine-1) + " 0\r\n", string(errLine)},
	{"SUB " + taggedReply + strings.Repeat("a", maxLine) + " 1\r\n", string(errLine)},
	{"PUB a " + taggedReply + strings.Repeat("a", maxLine+tagRoom-11) + " 0\r\n", string(errLine)},
	{"SUB " + strings.Repeat("a", 2*maxLine), string(errLine)},
}

func TestParserDecodesOperationsAndEnforcesLimits(t *testing.T) {
	for _, c := range parseCases {
		if got := strings.Join(parseAll(t, strings.NewReader(c[0])), ", "); got != c[1] {
			t.Errorf("%.60q: got %.60q, want %.60q", c[0], got, c[1])
		}
	}
}

// FuzzParser checks that the result does not depend on how the input is split.
func FuzzParser(f *testing.F) {
	for _, c := range parseCases {
		f.Add([]byte(c[0]))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, split := parseAll(t, bytes.NewReader(b)), parseAll(t, iotest.OneByteReader(bytes.NewReader(b)))
		if !slices.Equal(whole, split) {
			t.Fatalf("parsed byte by byte = %q, want %q", split, whole)
		}
	})
}
