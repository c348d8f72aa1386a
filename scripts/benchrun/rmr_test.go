package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"floe/routing"
)

// Each generated table must load, and the query returned with it must match the table's last record.
func TestGeneratedRouteTablesLoad(t *testing.T) {
	table, last := routeText(6000)
	s, _, err := routing.State{}.Apply(mustParse(t, table))
	if err != nil || s.Table.Len() != 6000 || last.MType != mtype+999 || last.SubID != 0 {
		t.Errorf("table has %d entries, want 6000; last = %+v, err = %v", s.Table.Len(), last, err)
	}
	text, last := mapText(250, []string{"a:1", "b:2"})
	s, _, err = routing.State{}.Apply(mustParse(t, text))
	if owner, _ := s.MEIDs.Owner(last.MEID); err != nil || s.MEIDs.Len() != 250 || owner != "a:1" {
		t.Errorf("map has %d MEIDs, want 250; last owner = %q, want a:1; err = %v", s.MEIDs.Len(), owner, err)
	}
	s, _, err = routing.State{}.Apply(mustParse(t, tableTo("a:1", "b:2")))
	if err != nil || s.Table.Len() != 1 {
		t.Error(err)
	}
}

func mustParse(t *testing.T, text string) routing.Update {
	t.Helper()
	p := routing.Parse(text, routing.Options{})
	if err := p.Err(); err != nil {
		t.Fatal(err)
	}
	return p.Update
}

func TestForwardFramesHaveEqualLength(t *testing.T) {
	for _, w := range []forward{{size: 16}, {size: 4096}, {size: 256, byMEID: true}} {
		f, err := w.frames()
		if err != nil || len(f.all)%f.length != 0 || len(f.all) < writeSize-f.length || f.length < w.size {
			t.Errorf("%+v: %d bytes of %d each: %v", w, len(f.all), f.length, err)
		}
		if n := f.window(); n < 1 || n*int64(f.length) > 12<<20 {
			t.Errorf("%+v: window = %d messages, want at least 1 and at most 12 MiB", w, n)
		}
	}
}

func TestMessageSampleComputesLossRateAndCPU(t *testing.T) {
	s := messageSample(200, 150, 3*time.Second, 1500*time.Millisecond)
	if s[loss] != 25 || s[messages] != 50 || s[cpuMessage] != 1e4 || s[cores] != 0.5 {
		t.Errorf("sample = %v, want 25 %% loss, 50 messages/s, 10000 µs/message, 0.5 cores", s)
	}
	if s := messageSample(10, 0, time.Second, time.Second); s[loss] != 100 || s[messages] != 0 {
		t.Errorf("sample = %v, want 100 %% loss, 0 messages/s", s)
	}
}

func TestPercentiles(t *testing.T) {
	var took []time.Duration
	for i := range 200 {
		took = append(took, time.Duration(200-i)*time.Microsecond)
	}
	if middle, high := percentiles(took); middle != 101 || high < 198.9 || high > 199.1 {
		t.Errorf("percentiles = %v, %v, want 101, 199", middle, high)
	}
}

func TestSuiteWithoutPeerRunsAndReportsOnlyFloe(t *testing.T) {
	b := &bench{options: options{suite: rmrSuite, rounds: 2}, saved: &results{}, sides: [2]system{{name: "floe"}}}
	var out strings.Builder
	r := newReport(b, &out)
	r.add(result{row: row{name: "r", table: forwardTable}, samples: [2][]sample{{{messages: 5, cores: 0.1}}}})
	for _, want := range []string{"of 2 rounds", "| r | 5 | - | - | 0.1 | limited by the clients |"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, out.String())
		}
	}
	var order []string
	if got := b.runRow(t.Context(), row{runner: recorder{&order, 0}}); got.err != nil || strings.Join(order, " ") != "floe floe" {
		t.Errorf("order of sides = %q, %v, want floe twice", order, got.err)
	}
}

func TestSinksCountAllSentBytes(t *testing.T) {
	s, err := newSinks(2)
	if err != nil {
		t.Fatal(err)
	}
	w := forward{seconds: 0.01, size: 16}
	f, err := w.frames()
	if err != nil {
		t.Fatal(err)
	}
	nc, err := net.Dial("tcp", s.names[1])
	if err != nil {
		t.Fatal(err)
	}
	sent, err := w.pump(t.Context(), nc, s, f)
	if err != nil || sent == 0 {
		t.Fatalf("sent %d: %v", sent, err)
	}
	if _, err := s.settle(t.Context(), sent*int64(f.length)); err != nil || s.bytes.Load() != sent*int64(f.length) {
		t.Errorf("received %d bytes, want all of %d messages; err = %v", s.bytes.Load(), sent, err)
	}
	nc.Close()
	s.close()
	s.wg.Wait()
}
