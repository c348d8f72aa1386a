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

// recording returns the frames that an unmodified program sent in a recording of package proto.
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

// actor plays the part of a program in recordings.
type actor struct {
	t      *testing.T
	nc     net.Conn
	tables *proto.Reader
}

func newActor(t *testing.T, nc net.Conn) *actor { return &actor{t, nc, proto.NewReader(nc, 0)} }

// next returns the next table message, and the id if it begins one.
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
		a.t.Fatalf("%+v", m)
	}
	head, _, _ := strings.Cut(string(m.Payload), "\n")
	_, id, _ = strings.Cut(head, "|start|")
	return m, id
}

// begins returns the next table message, which has to begin with a word.
func (a *actor) begins(word string) (m proto.Message, id string) {
	a.t.Helper()
	m, id = a.next()
	if !strings.HasPrefix(string(m.Payload), word+"|start|") {
		a.t.Fatalf("got %q, want %s", m.Payload, word)
	}
	return m, id
}

// answer sends what was recorded as the answer to a message, with the table's
// id in the place of the recorded one; was empty: as it is.
func (a *actor) answer(to proto.Message, frame []byte, was, id string) {
	a.t.Helper()
	var m proto.Message
	if err := proto.Parse(frame, &m); err != nil {
		a.t.Fatal(err)
	}
	if was == "" {
		if _, err := a.nc.Write(frame); err != nil {
			a.t.Fatal(err)
		}
		return
	}
	if !bytes.Contains(m.Payload, []byte(" "+was+" ")) {
		a.t.Fatalf("%q is not about %s", m.Payload, was)
	}
	m.Payload, m.XID = bytes.Replace(m.Payload, []byte(was), []byte(id), 1), to.XID
	send(a.t, a.nc, m)
}

// An unmodified program's request, and all answers of it that were recorded:
// floe does what they ask for.
func TestRecordedExchanges(t *testing.T) { memnet.Test(t, testRecordedExchanges) }

func testRecordedExchanges(t *testing.T) {
	g := newGroup(t)
	g.load(t, "mse|100|-1|a:1")
	m := serve(t, g)
	a := newActor(t, dial(t, m.address))
	if _, err := a.nc.Write(recording(t, "table-request")[0]); err != nil {
		t.Fatal(err)
	}
	shows := func() AppStatus {
		t.Helper()
		list := m.Apps()
		if len(list) != 1 || list[0].Name != "app0:43086" {
			t.Fatalf("%+v", list)
		}
		return list[0]
	}
	settled := func() {
		t.Helper()
		eventually(t, "it is acknowledged", func() bool {
			list := m.Apps()
			return len(list) == 1 && list[0].Name == "app0:43086" && list[0].VersionAcked == g.View().TableVersion() && list[0].Error == ""
		})
	}
	accepted := func(word, name, was string) {
		t.Helper()
		table, id := a.begins(word)
		a.answer(table, recording(t, name)[0], was, id)
		settled()
	}
	// refused is what comes in full after the answer.
	refused := func(table proto.Message, id, name, was, what string) (full proto.Message, fullID string) {
		t.Helper()
		a.answer(table, recording(t, name)[0], was, id)
		full, fullID = a.begins("newrt")
		if got, want := shows().Error, fmt.Sprintf("%s version %d refused: %s", what, g.View().TableVersion(), id); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
		return full, fullID
	}
	table, id := a.begins("newrt")
	if want := "newrt|start|" + id + "\nmse|100|-1|a:1\nnewrt|end|1\n"; string(table.Payload) != want {
		t.Errorf("got %q, want %q", table.Payload, want)
	}
	a.answer(table, recording(t, "table-push-ok")[0], "rt-1", id)
	settled()

	g.load(t, "updatert|start", "mse|100|7|a:1")
	accepted("updatert", "delta-push-ok", "up-1")
	g.load(t, "updatert|start", "mme_ar|o:1|meid000 meid001")
	accepted("meid_map", "meid-push-ok", "mm-1")

	g.load(t, "updatert|start", "mse|500|-1|a:1")
	table, id = a.begins("updatert")
	table, id = refused(table, id, "delta-push-err", "up-2", "update to")
	table, id = refused(table, id, "table-push-err", "rt-2", "table of")
	a.answer(table, recording(t, "table-push-ok")[0], "rt-1", id)
	settled()

	g.load(t, "updatert|start", "mme_ar|o:1|meid002")
	table, id = a.begins("meid_map")
	table, id = refused(table, id, "meid-push-err", "mm-2", "MEID map update to")
	// Two tables in one message are nothing that floe sends: the second answer is about one that it knows nothing of.
	both := recording(t, "two-tables-one-message")
	a.answer(table, both[0], "rt-3", id)
	a.answer(table, both[1], "", "")
	settled()
	g.load(t, "updatert|start", "mse|501|-1|a:1")
	accepted("updatert", "delta-push-ok", "up-1")
	if got := m.Stats(); got.Refusals != 3 || got.Unanswered != 0 || got.BadInput != 0 {
		t.Errorf("%+v", got)
	}
}

// A program whose connection broke in the middle of a table refuses what it had of it when the next one
// begins, and accepts that one in another message. The refusal is no word about the new table,
// unless that is the same one: then it comes once more.
func TestRecordedAnswersToATableAfterATornOne(t *testing.T) {
	for _, same := range []bool{false, true} {
		memnet.Run(t, fmt.Sprintf("same=%v", same), func(t *testing.T) {
			g := newGroup(t)
			var lines []string
			for i := range 200 {
				lines = append(lines, fmt.Sprintf("mse|%d|-1|a:1", 1000+i))
			}
			g.load(t, lines...)
			m := serve(t, g, func(c *Config) { c.Chunk = 1000 })
			l := memnet.Listen(t)
			asks := newActor(t, dial(t, m.address))
			send(t, asks.nc, request("app0:43086", l.Addr().String()))
			_, torn := asks.begins("newrt")
			want := uint64(1)
			if !same {
				want = 0
				g.load(t, "updatert|start", "mse|100|-1|a:1")
			}
			_ = asks.nc.Close()
			nc, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			a, answers := newActor(t, nc), recording(t, "table-push-chunked")
			table, id := a.begins("newrt")
			if (id == torn) != same {
				t.Errorf("id %s after %s", id, torn)
			}
			a.answer(table, answers[0], "rt-4", torn)
			for !strings.Contains(string(table.Payload), "newrt|end") {
				table, _ = a.next()
			}
			a.answer(table, answers[1], "rt-4", id)
			eventually(t, "it is acknowledged", func() bool {
				list := m.Apps()
				return len(list) == 1 && list[0].VersionAcked == g.View().TableVersion() && list[0].Error == ""
			})
			if got := m.Stats(); got.Refusals != want || got.BadInput != 0 {
				t.Errorf("%+v", got)
			}
		})
	}
}

// Who answers at last on a connection that was dialled is an app, if a slow one, whatever it says: the connection is kept.
func TestLateAnswersAreAnswers(t *testing.T) {
	for _, name := range []string{"table-push-ok", "table-push-err"} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newGroup(t)
			g.load(t, "mse|100|-1|a:1")
			l := memnet.Listen(t)
			m := serve(t, g, func(c *Config) { c.AckTimeout = 2 * time.Second }) // the last answer is in time
			g.must(t, fsm.RegisterApp{Name: "app0:43086", Node: "n1", Control: []string{l.Addr().String()}})
			nc, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			a := newActor(t, nc)
			a.begins("newrt")
			table, id := a.begins("newrt") // after which there is a pause
			eventually(t, "nobody waits for the answer", func() bool { return m.Stats().Unanswered >= 2 })
			a.answer(table, recording(t, name)[0], map[string]string{"table-push-ok": "rt-1", "table-push-err": "rt-2"}[name], id)
			table, id = a.begins("newrt")
			a.answer(table, recording(t, "table-push-ok")[0], "rt-1", id)
			eventually(t, "it is acknowledged", func() bool {
				list := m.Apps()
				return len(list) == 1 && list[0].Error == "" && list[0].VersionAcked > 0
			})
		})
	}
}
