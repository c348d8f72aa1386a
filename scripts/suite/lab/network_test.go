package lab_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// requireNetworkFault fails the test if injecting a network fault returned err. Without root, it expects ErrNoNetwork
// and ends the test through needs.Missing.
func requireNetworkFault(t *testing.T, l *lab.Lab, err error) {
	t.Helper()
	switch {
	case l.Namespaces && err != nil:
		t.Fatal(err)
	case !l.Namespaces:
		if !errors.Is(err, lab.ErrNoNetwork) {
			t.Errorf("without root: %v, want %v", err, lab.ErrNoNetwork)
		}
		needs.Missing(t, "root, ip and nft for network namespaces")
	}
}

const (
	// patience is how long to wait for packets that should arrive.
	patience = time.Minute
	// silence is how long to wait for packets that should not arrive.
	silence = 300 * time.Millisecond
	// soon is an upper limit on the latency of a path without added delay.
	soon = time.Second
)

// send sends packets between two nodes and returns those that arrive.
func send(t *testing.T, l *lab.Lab, from, to, count int, limit time.Duration) []lab.Packet {
	t.Helper()
	packets, err := l.Nodes[from-1].Send(l.Nodes[to-1], count, limit)
	if err != nil {
		t.Fatal(err)
	}
	return packets
}

// undelayed waits for a packet that arrives sooner than a delayed path allows.
func undelayed(t *testing.T, l *lab.Lab, from, to int) {
	t.Helper()
	floetest.Eventually(t, patience, func() error {
		if got := send(t, l, from, to, 1, patience); len(got) != 1 || got[0].Took > soon {
			return fmt.Errorf("from n%d to n%d: %v, want one packet within %v", from, to, got, soon)
		}
		return nil
	})
}

// heal removes all faults and checks that packets between all nodes arrive intact and promptly.
func heal(t *testing.T, l *lab.Lab) {
	t.Helper()
	must(t, l.Heal(""))
	for from := range l.Nodes {
		for to := range l.Nodes {
			if from == to {
				continue
			}
			got := send(t, l, from+1, to+1, 5, patience)
			if len(got) != 5 || slices.ContainsFunc(got, func(p lab.Packet) bool { return p.Damaged }) {
				t.Errorf("healed: %d of 5 packets from n%d to n%d: %v", len(got), from+1, to+1, got)
			}
			undelayed(t, l, from+1, to+1)
		}
	}
}

func TestOnewayDropsPacketsInOneDirection(t *testing.T) {
	l := newLab(t, 2)
	requireNetworkFault(t, l, l.Oneway("o", []string{"n2"}, []string{"n1"}))
	if there, back := len(send(t, l, 1, 2, 10, patience)), len(send(t, l, 2, 1, 10, silence)); there != 10 || back != 0 {
		t.Errorf("%d of 10 packets from n1 to n2 and %d back, want all and none", there, back)
	}
	heal(t, l)
}

func TestBridgeConnectsHalvesOnlyToMiddleNode(t *testing.T) {
	l := newLab(t, 5)
	requireNetworkFault(t, l, l.Bridge("b", "n3"))
	for pair, want := range map[[2]int]int{{1, 4}: 5, {2, 5}: 5, {1, 3}: 5, {3, 5}: 5, {1, 2}: 0, {5, 4}: 0} {
		limit := patience
		if want == 0 {
			limit = silence
		}
		if got := len(send(t, l, pair[0], pair[1], 5, limit)); got != want {
			t.Errorf("%d packets from n%d to n%d, want %d", got, pair[0], pair[1], want)
		}
	}
	heal(t, l)
}

// Only the named line delays packets, and it keeps their order. A fault on another line does not affect it.
func TestDelayAffectsOnlyNamedLine(t *testing.T) {
	l := newLab(t, 3)
	late := lab.Quality{Delay: soon + 300*time.Millisecond, Jitter: 300 * time.Millisecond}
	requireNetworkFault(t, l, l.Spoil("d", []string{"n1"}, []string{"n2"}, late))
	check := func() {
		t.Helper()
		got := send(t, l, 1, 2, 30, patience)
		if len(got) != 30 {
			t.Errorf("%d of 30 packets arrived", len(got))
		}
		for i, p := range got {
			if p.Number != i || p.Took < soon {
				t.Errorf("packet %d came as number %d after %s", p.Number, i, p.Took)
			}
		}
		undelayed(t, l, 2, 1)
		undelayed(t, l, 3, 2)
	}
	check()
	must(t, l.Spoil("l", []string{"n2"}, []string{"n3"}, lab.Quality{Loss: 100}))
	check()
	if got := send(t, l, 2, 3, 10, silence); len(got) > 0 {
		t.Errorf("%d of 10 packets arrived despite 100 %% loss", len(got))
	}
	must(t, l.Heal("d"))
	if got := send(t, l, 2, 3, 10, silence); len(got) > 0 {
		t.Errorf("%d of 10 packets arrived despite 100 %% loss, after another fault was healed", len(got))
	}
	heal(t, l)
}

func TestSpoilDropsReordersAndDuplicatesPackets(t *testing.T) {
	l := newLab(t, 2)
	requireNetworkFault(t, l, l.Spoil("l", []string{"n1"}, []string{"n2"}, lab.Quality{Loss: 50}))
	if got := len(send(t, l, 1, 2, 200, 5*time.Second)); got < 60 || got > 140 {
		t.Errorf("%d of 200 packets arrived, want about 100", got)
	}
	must(t, l.Spoil("l", []string{"n1"}, []string{"n2"}, lab.Quality{Reorder: 20}))
	inOrder := func(a, b lab.Packet) int { return a.Number - b.Number }
	if got := send(t, l, 1, 2, 200, patience); len(got) != 200 || slices.IsSortedFunc(got, inOrder) {
		t.Errorf("%d of 200 packets, in order: %v; want all, out of order", len(got), slices.IsSortedFunc(got, inOrder))
	}
	must(t, l.Spoil("l", []string{"n1"}, []string{"n2"}, lab.Quality{Duplicate: 100}))
	if got := send(t, l, 1, 2, 10, patience); len(got) != 10 || got[9].Number != 4 {
		t.Errorf("the first ten packets are %v, want each of the first five twice", got)
	}
	heal(t, l)
}

// Corrupted packets pass the UDP and TCP checksums and reach the application.
func TestCorruptPacketsPassChecksums(t *testing.T) {
	l := newLab(t, 2)
	requireNetworkFault(t, l, l.Spoil("c", []string{"n1"}, []string{"n2"}, lab.Quality{Corrupt: 50}))
	damaged := 0
	got := send(t, l, 1, 2, 100, patience)
	for _, p := range got {
		if p.Damaged {
			damaged++
		}
	}
	if len(got) != 100 || damaged < 25 || damaged > 75 {
		t.Errorf("%d of 100 packets came, %d of them damaged; want all and about half", len(got), damaged)
	}
	if wrong := stream(t, l, lab.PeerPort); wrong == 0 || wrong > 200 {
		t.Errorf("%d bytes of a stream arrived wrong, want a few", wrong)
	}
	if wrong := stream(t, l, lab.IcePort); wrong != 0 {
		t.Errorf("%d bytes of a stream between other ports arrived wrong", wrong)
	}
	heal(t, l)
	if wrong := stream(t, l, lab.PeerPort); wrong != 0 {
		t.Errorf("%d bytes of a stream arrived wrong after healing", wrong)
	}
}

// stream sends 100000 bytes over TCP from n1 to that port of n2 and counts the wrong ones.
func stream(t *testing.T, l *lab.Lab, port int) (wrong int) {
	t.Helper()
	const size = 100_000
	in, err := l.Nodes[1].ListenOn(port)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	out, err := l.Nodes[0].Dial(t.Context(), "tcp", in.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer out.Close()
		_, _ = out.Write(make([]byte, size)) // the reader checks the byte count
	}()
	conn, err := in.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	total := 0
	buffer := make([]byte, 4096)
	for {
		n, err := conn.Read(buffer)
		for _, b := range buffer[:n] {
			if b != 0 {
				wrong++
			}
		}
		if total += n; err != nil {
			break
		}
	}
	if total != size {
		t.Errorf("%d of %d bytes of a stream arrived", total, size)
	}
	return wrong
}
