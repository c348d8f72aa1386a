package manager

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
)

// recording returns the frames that a real app sent in a capture in ../proto/testdata.
func recording(t *testing.T, name string) (out [][]byte) {
	t.Helper()
	text, err := os.ReadFile("../proto/testdata/" + name + ".hex")
	if err != nil {
		t.Fatal(err)
	}
	for part := range strings.SplitSeq(string(text), "\n\n") {
		var frame []byte
		for line := range strings.Lines(part) {
			if digits, ok := strings.CutPrefix(strings.TrimSpace(line), "A> "); ok {
				b, err := hex.DecodeString(digits)
				if err != nil {
					t.Fatal(err)
				}
				frame = append(frame, b...)
			}
		}
		if len(frame) > 0 {
			out = append(out, frame)
		}
	}
	return out
}

// actor replays the app's side of a capture.
type actor struct {
	t      *testing.T
	nc     net.Conn
	tables *proto.Reader
}

func newActor(t *testing.T, nc net.Conn) *actor { return &actor{t, nc, proto.NewReader(nc, 0)} }

// next returns the next table message, and the table id if the message starts a table.
func (a *actor) next() (m proto.Message, id string) {
	a.t.Helper()
	_ = a.nc.SetReadDeadline(time.Now().Add(patience))
	frame, err := a.tables.Next()
	if err == nil {
		err = proto.Parse(bytes.Clone(frame), &m)
	}
	if err != nil {
		a.t.Fatal(err)
	}
	if m.Type != proto.TypeTable || m.SubID != proto.NoSubID || len(m.Src) != 0 {
		a.t.Fatalf("message = %+v, want a table without source or subscription id", m)
	}
	if bytes.HasPrefix(m.XID[:], []byte(queryTableID)) {
		return a.next() // the library ignores it before its first table
	}
	head, _, _ := strings.Cut(string(m.Payload), "\n")
	_, id, _ = strings.Cut(head, "|start|")
	return m, id
}

// begins returns the next table message, which must start a table of the given record type.
func (a *actor) begins(word string) (m proto.Message, id string) {
	a.t.Helper()
	m, id = a.next()
	if !strings.HasPrefix(string(m.Payload), word+"|start|") {
		a.t.Fatalf("got %q, want %s", m.Payload, word)
	}
	return m, id
}

// answer responds to a message with a captured frame, after replacing the table id oldID in the frame with id. If oldID
// is empty, the frame is sent unchanged.
func (a *actor) answer(to proto.Message, frame []byte, oldID, id string) {
	a.t.Helper()
	var m proto.Message
	if err := proto.Parse(frame, &m); err != nil {
		a.t.Fatal(err)
	}
	if oldID == "" {
		if _, err := a.nc.Write(frame); err != nil {
			a.t.Fatal(err)
		}
		return
	}
	if !bytes.Contains(m.Payload, []byte(" "+oldID+" ")) {
		a.t.Fatalf("%q is not about %s", m.Payload, oldID)
	}
	m.Payload, m.XID = bytes.Replace(m.Payload, []byte(oldID), []byte(id), 1), to.XID
	send(a.t, a.nc, m)
}

// The test replays a real app's request and each of its captured acknowledgements.
func TestManagerHandlesCapturedLibraryMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := newActor(t, dial(t, m.address))
		if _, err := a.nc.Write(recording(t, "table-request")[0]); err != nil {
			t.Fatal(err)
		}
		status := func() AppStatus {
			t.Helper()
			list := m.Apps()
			if len(list) != 1 || list[0].Name != "app0:43086" {
				t.Fatalf("apps = %+v, want only app0:43086", list)
			}
			return list[0]
		}
		acked := func() {
			t.Helper()
			waitAckedWithoutError(t, g, m)
			status() // fails unless the app is listed under its name
		}
		accepted := func(word, name, oldID string) {
			t.Helper()
			table, id := a.begins(word)
			a.answer(table, recording(t, name)[0], oldID, id)
			acked()
		}
		// refused sends a refusal and returns the full table that must follow.
		refused := func(table proto.Message, id, name, oldID, what string) (full proto.Message, fullID string) {
			t.Helper()
			a.answer(table, recording(t, name)[0], oldID, id)
			full, fullID = a.begins("newrt")
			if got, want := status().Error, fmt.Sprintf("%s version %d refused: %s", what, g.View().TableVersion(), id); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
			return full, fullID
		}
		table, id := a.begins("newrt")
		if want := "newrt|start|" + id + "\nmse|100|-1|a:1\nnewrt|end|1\n"; string(table.Payload) != want {
			t.Errorf("got %q, want %q", table.Payload, want)
		}
		a.answer(table, recording(t, "table-push-ok")[0], "rt-1", id)
		acked()

		g.load(t, "updatert|start", "mse|100|7|a:1")
		accepted("updatert", "delta-push-ok", "up-1")
		g.load(t, "updatert|start", "mme_ar|o:1|meid000 meid001")
		accepted("meid_map", "meid-push-ok", "mm-1")

		g.load(t, "updatert|start", "mse|500|-1|a:1")
		table, id = a.begins("updatert")
		table, id = refused(table, id, "delta-push-err", "up-2", "update to")
		table, id = refused(table, id, "table-push-err", "rt-2", "table of")
		a.answer(table, recording(t, "table-push-ok")[0], "rt-1", id)
		acked()

		g.load(t, "updatert|start", "mme_ar|o:1|meid002")
		table, id = a.begins("meid_map")
		table, id = refused(table, id, "meid-push-err", "mm-2", "MEID map update to")
		// This capture has two acknowledgements for one message. floe never sends two tables in one message, so it must
		// ignore the second acknowledgement.
		both := recording(t, "two-tables-one-message")
		a.answer(table, both[0], "rt-3", id)
		a.answer(table, both[1], "", "")
		acked()
		g.load(t, "updatert|start", "mse|501|-1|a:1")
		accepted("updatert", "delta-push-ok", "up-1")
		if got := m.Stats(); got.Refusals != 3 || got.Unanswered != 0 || got.BadInput != 0 {
			t.Errorf("Stats() = %+v, want 3 refusals, and no timeouts or bad input", got)
		}
	})
}

// An app with an incomplete table refuses that table when the next one starts, and then accepts the new one. The
// refusal counts only if both tables have the same id, in which case the table is sent again.
func TestRefusalOfIncompleteTableCountsOnlyForSameID(t *testing.T) {
	for _, same := range []bool{false, true} {
		memnet.Run(t, fmt.Sprintf("same=%v", same), func(t *testing.T) {
			g := newFakeNode(t)
			var lines []string
			for i := range 200 {
				lines = append(lines, fmt.Sprintf("mse|%d|-1|a:1", 1000+i))
			}
			g.load(t, lines...)
			m := serve(t, g, func(c *Config) { c.Chunk = 1000 })
			l := memnet.Listen(t)
			requester := newActor(t, dial(t, m.address))
			send(t, requester.nc, request("app0:43086", l.Addr().String()))
			_, incomplete := requester.begins("newrt")
			want := uint64(1)
			if !same {
				want = 0
				g.load(t, "updatert|start", "mse|100|-1|a:1")
			}
			_ = requester.nc.Close()
			nc, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			for range 2 { // the checks that the app is reading
				check, err := l.Accept()
				if err != nil {
					t.Fatal(err)
				}
				_ = check.Close()
			}
			a, answers := newActor(t, nc), recording(t, "table-push-chunked")
			table, id := a.begins("newrt")
			if (id == incomplete) != same {
				t.Errorf("table id = %s after %s, want the same id: %t", id, incomplete, same)
			}
			a.answer(table, answers[0], "rt-4", incomplete)
			for !strings.Contains(string(table.Payload), "newrt|end") {
				table, _ = a.next()
			}
			a.answer(table, answers[1], "rt-4", id)
			waitAckedWithoutError(t, g, m)
			if got := m.Stats(); got.Refusals != want || got.BadInput != 0 {
				t.Errorf("Stats() = %+v, want %d refusals and no bad input", got, want)
			}
		})
	}
}

// Any late acknowledgement, even a refusal, proves that the peer is the app, so the connection is kept.
func TestLateAcknowledgementConfirmsTheConnection(t *testing.T) {
	for _, name := range []string{"table-push-ok", "table-push-err"} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			l := memnet.Listen(t)
			m := serve(t, g, func(c *Config) { c.AckTimeout = 2 * time.Second }) // long enough for the last acknowledgement
			g.must(t, fsm.RegisterApp{Name: "app0:43086", Node: "n1", Control: []string{l.Addr().String()}})
			nc, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			a := newActor(t, nc)
			a.begins("newrt")
			table, id := a.begins("newrt") // the next repeat is delayed by the backoff
			eventually(t, "both tables have timed out", func() bool { return m.Stats().Unanswered >= 2 })
			a.answer(table, recording(t, name)[0], map[string]string{"table-push-ok": "rt-1", "table-push-err": "rt-2"}[name], id)
			table, id = a.begins("newrt")
			a.answer(table, recording(t, "table-push-ok")[0], "rt-1", id)
			waitAckedWithoutError(t, g, m)
		})
	}
}
