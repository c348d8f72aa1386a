package relay_test

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// copyLog records which table routed each copy of each message.
type copyLog struct {
	mu     sync.Mutex
	tables [][]string // indexed by message number
	copies int
}

func (r *copyLog) add(m *proto.Message, table string) {
	seq := binary.BigEndian.Uint32(m.Payload)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copies++
	r.tables[seq] = append(r.tables[seq], table)
}

// A writer alternates between two tables as fast as it can. All copies of a message must use the same table. The
// table's version, which is encoded in a topic name, must never decrease.
func TestAllCopiesOfMessageUseOneTableVersion(t *testing.T) {
	messages := 2000
	if needs.Soaking("long") {
		messages = 20_000
	}
	seen := &copyLog{tables: make([][]string, messages)}
	versions := make([]int, 0, messages)
	publish := func(topic string, m *proto.Message) (relay.Reason, bool) {
		version, _ := strconv.Atoi(strings.TrimPrefix(topic, "v"))
		versions = append(versions, version)
		seen.add(m, string("ab"[version%2]))
		return 0, true
	}
	g := newGroup(t)
	r := newRelay(t, relay.Config{Cluster: g, Publish: publish, Queue: messages, QueueBytes: 1 << 30})
	l := listen(t)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer func() { _ = r.Shutdown(within(t)) }()
	wg.Go(func() { _ = r.Serve(l) })

	ends := map[string][2]*rawPeer{"a": {rawApp(t), rawApp(t)}, "b": {rawApp(t), rawApp(t)}}
	stop := make(chan struct{})
	for table, pair := range ends {
		for _, p := range pair {
			wg.Go(func() {
				for {
					select {
					case f := <-p.frames:
						m := parse(t, f)
						seen.add(&m, table)
					case <-stop:
						return
					}
				}
			})
		}
	}
	swaps := 0
	swap := func() {
		pair := ends[string("ab"[swaps%2])]
		g.load(fmt.Sprintf("mse | 1 | -1 | %s; %s; topic:v%d", pair[0].name, pair[1].name, swaps), fmt.Sprintf("mse | 2 | -1 | %s", pair[0].name))
		swaps++
	}
	swap()
	eventually(t, "there is a table", func() bool { return r.Stats().Version > 0 })
	nc := dial(t, l.Addr().String())
	numbered := func(i int) []byte {
		return frame(t, proto.Message{Type: 1, SubID: -1, Payload: binary.BigEndian.AppendUint32(nil, uint32(i))})
	}
	arrived := func(messages int) {
		t.Helper()
		eventually(t, "all copies arrive", func() bool {
			seen.mu.Lock()
			defer seen.mu.Unlock()
			return seen.copies == 3*messages
		})
	}
	for i := range 2 { // both tables are used, however the goroutines below are scheduled
		write(t, nc, numbered(i))
		arrived(i + 1)
		swap()
	}
	swapping, swapped := make(chan struct{}), make(chan struct{})
	wg.Go(func() {
		defer close(swapped)
		for {
			select {
			case <-swapping:
				return
			default:
				swap()
			}
		}
	})
	var batch []byte
	last := uint64(0)
	for i := 2; i < messages; i++ {
		batch = append(batch, numbered(i)...)
		if len(batch) > 32<<10 || i == messages-1 {
			write(t, nc, batch)
			batch = batch[:0]
			arrived(i + 1) // spreads the messages over many tables
			if v := r.Stats().Version; v < last {
				t.Errorf("version %d after %d", v, last)
			} else {
				last = v
			}
		}
	}
	close(swapping)
	<-swapped
	close(stop)
	both := map[string]int{}
	for seq, tables := range seen.tables {
		if len(tables) != 3 || tables[0] != tables[1] || tables[1] != tables[2] {
			t.Fatalf("tables of message %d = %q, want the same one three times", seq, tables)
		}
		both[tables[0]]++
	}
	for i := 1; i < len(versions); i++ {
		if versions[i] < versions[i-1] {
			t.Fatalf("message %d used version %d after %d", i, versions[i], versions[i-1])
		}
	}
	if both["a"] == 0 || both["b"] == 0 {
		t.Errorf("messages per table = %v after %d swaps, want both tables used", both, swaps)
	}
	t.Logf("%d swaps, %v", swaps, both)
}

// unnotifiedGroup is a group that never signals a change.
type unnotifiedGroup struct{ *group }

func (unnotifiedGroup) Changed() <-chan struct{} { return nil }

// A message uses the node's newest table, even if the relay has not been notified of it yet.
func TestMessageUsesNewestTable(t *testing.T) { memnet.Test(t, testMessageUsesNewestTable) }

func testMessageUsesNewestTable(t *testing.T) {
	g := newGroup(t)
	r := newRelay(t, relay.Config{Cluster: unnotifiedGroup{g}, Source: "127.0.0.1:1"})
	defer func() { _ = r.Shutdown(within(t)) }()
	m := proto.Message{Type: 7, SubID: proto.NoSubID}
	if err := r.Send(&m); err == nil {
		t.Fatal("a message without a route was sent")
	}
	g.load("mse|7|-1|" + rawApp(t).name)
	if err := r.Send(&m); err != nil {
		t.Errorf("Send() = %v, want nil: it must use the new table", err)
	}
}
