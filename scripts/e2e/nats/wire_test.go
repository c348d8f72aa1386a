package nats

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
)

// natsGroupSID is the prefix of the sids of queue group members. Any member may get a message, so the receiving client
// is not recorded.
const natsGroupSID = "group-"

// natsWire is a set of plain connections to NATS servers.
type natsWire struct {
	t      *testing.T
	conns  []net.Conn
	active map[int]bool // the clients that have sent something and are not closed
	frames chan natsFrame
	got    []string
	// replies has the last reply subject that each client received, as its server wrote it.
	replies map[int]string
	// split, if set, decides where writes end.
	split *rand.Rand
}

type natsFrame struct {
	client int
	text   string // "closed" once the connection has closed
}

// newNATSWire connects the clients to the addresses round-robin.
func newNATSWire(t *testing.T, clients int, secure *tls.Config, addresses ...string) *natsWire {
	w := &natsWire{t: t, conns: make([]net.Conn, clients), active: map[int]bool{}, frames: make(chan natsFrame, 1<<12),
		replies: map[int]string{}}
	for i := range clients {
		floetest.Eventually(t, floetest.Patience, func() (err error) {
			w.conns[i], err = net.Dial("tcp", addresses[i%len(addresses)])
			return err
		})
		if secure != nil {
			readNATSFrame(bufio.NewReader(w.conns[i])) // the INFO in plaintext
			config := secure.Clone()
			config.ServerName, _, _ = net.SplitHostPort(addresses[i%len(addresses)])
			w.conns[i] = tls.Client(w.conns[i], config)
		}
		t.Cleanup(func() { w.conns[i].Close() })
		go w.read(i)
	}
	return w
}

func (w *natsWire) read(client int) {
	for in, text := bufio.NewReader(w.conns[client]), ""; text != "closed"; {
		text = readNATSFrame(in)
		if strings.HasPrefix(text, "INFO ") || text == "PING\r\n" {
			continue
		}
		select {
		case w.frames <- natsFrame{client, text}:
		case <-w.t.Context().Done():
			return
		}
	}
}

func readNATSFrame(in *bufio.Reader) string {
	line, err := in.ReadString('\n')
	if err != nil {
		return "closed"
	}
	if !strings.HasPrefix(strings.TrimPrefix(line, "H"), "MSG ") {
		return line
	}
	fields := strings.Fields(line)
	size, _ := strconv.Atoi(fields[len(fields)-1]) // a wrong size or a short body shows in the comparison
	body, _ := io.ReadAll(io.LimitReader(in, int64(size)+2))
	if strings.Contains(line, natsGroupSID) && fields[0] == "HMSG" { // some members do not accept headers
		headers, _ := strconv.Atoi(fields[len(fields)-2])
		return fmt.Sprintf("MSG %s %d\r\n%s", strings.Join(fields[1:len(fields)-2], " "), size-headers, body[headers:])
	}
	return strings.Join(fields, " ") + "\r\n" + string(body)
}

// exchange sends input as one client and returns the frames that all clients receive, in order for each subscription.
// A PING does not wait for messages from other nodes, so exchange also waits for as many frames as expected.
func (w *natsWire) exchange(client int, input string, expected int) []string {
	w.got, w.active[client] = nil, true
	w.ping(client, strings.ReplaceAll(input, natsLastReply, w.replies[client]))
	for len(w.got) < expected && w.receive() != "timeout" {
	}
	for other := range w.active {
		if other != client {
			w.ping(other, "")
		}
	}
	slices.SortStableFunc(w.got, func(a, b string) int { return strings.Compare(natsStream(a), natsStream(b)) })
	return w.got
}

// natsStream returns a key that is equal for the frames whose order is defined.
func natsStream(frame string) string {
	line, _, _ := strings.Cut(frame, "\r\n")
	if fields := strings.Fields(line); len(fields) > 3 && strings.HasSuffix(fields[1], "MSG") {
		return fields[0] + fields[3]
	}
	return frame
}

// natsLastReply stands in an input for the last reply subject that the client received.
const natsLastReply = "{reply}"

// natsReply matches a reply subject, which floe may have given a prefix, with the sizes that follow it.
var natsReply = regexp.MustCompile(`^(H?MSG \S+ \S+ )(\S*(_INBOX\.s\d+\.\d)) \d`)

func (w *natsWire) ping(client int, before string) {
	for rest := before + "PING\r\n"; rest != ""; {
		n := len(rest)
		if w.split != nil && before != "" && w.split.IntN(2) == 0 {
			n = 1 + w.split.IntN(min(n, 1<<w.split.IntN(16)))
		}
		_, _ = io.WriteString(w.conns[client], rest[:n]) // the reader reports a closed connection
		if rest = rest[n:]; rest != "" {
			time.Sleep(50 * time.Microsecond) // so that the server is likely to read the parts separately
		}
	}
	for w.active[client] {
		if text := w.receive(); text == "PONG\r\n" || text == "timeout" {
			return
		}
	}
}

func (w *natsWire) receive() string {
	select {
	case f := <-w.frames:
		if f.text == "closed" {
			delete(w.active, f.client)
		}
		if m := natsReply.FindStringSubmatch(f.text); m != nil {
			f.text = m[1] + m[3] + f.text[len(m[1])+len(m[2]):]
			if !strings.Contains(m[1], natsGroupSID) {
				w.replies[f.client] = m[2]
			}
		}
		if strings.Contains(f.text, natsGroupSID) {
			w.got = append(w.got, f.text)
		} else if f.text != "PONG\r\n" {
			w.got = append(w.got, fmt.Sprintf("%d: %s", f.client, f.text))
		}
		return f.text
	case <-time.After(floetest.Patience):
		w.t.Error("timed out waiting for a frame")
		return "timeout"
	}
}
