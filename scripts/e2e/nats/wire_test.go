package nats

import (
	"bufio"
	"fmt"
	"io"
	"net"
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
}

type natsFrame struct {
	client int
	text   string // "closed" once the connection has closed
}

// newNATSWire connects the clients to the addresses round-robin.
func newNATSWire(t *testing.T, clients int, addresses ...string) *natsWire {
	w := &natsWire{t: t, conns: make([]net.Conn, clients), active: map[int]bool{}, frames: make(chan natsFrame)}
	for i := range clients {
		floetest.Eventually(t, floetest.Patience, func() (err error) {
			w.conns[i], err = net.Dial("tcp", addresses[i%len(addresses)])
			return err
		})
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

// exchange sends input as one client and returns, sorted, the frames that all clients receive. A PING does not wait
// for messages from other nodes, so exchange also waits for as many frames as expected.
func (w *natsWire) exchange(client int, input string, expected int) []string {
	w.got, w.active[client] = nil, true
	w.ping(client, input)
	for len(w.got) < expected && w.receive() != "timeout" {
	}
	for other := range w.active {
		if other != client {
			w.ping(other, "")
		}
	}
	slices.Sort(w.got)
	return w.got
}

func (w *natsWire) ping(client int, before string) {
	_, _ = io.WriteString(w.conns[client], before+"PING\r\n") // the reader reports a closed connection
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
