package console

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"
)

func TestMeterTextShowsProgress(t *testing.T) {
	tests := []struct {
		progress
		want string
	}{
		{progress{}, "waiting for the node, 3s"},
		{progress{1 << 20, 4 << 20, false}, "[#######.......................] 25 %, 1.0 MiB of 4.0 MiB"},
		{progress{4 << 20, 4 << 20, false}, "4.0 MiB sent; the cluster is working on it, 3s"},
		{progress{0, 4 << 20, true}, "[..............................] 0 %, 0 bytes of 4.0 MiB"},
		{progress{3 << 20, 4 << 20, true}, "[######################........] 75 %, 3.0 MiB of 4.0 MiB"},
		{progress{4 << 20, 4 << 20, true}, "4.0 MiB received, 3s"},
		{progress{0, -1, true}, "waiting for the node, 3s"},
		{progress{2 << 20, -1, true}, "2.0 MiB received, 3s"},
	}
	for _, tt := range tests {
		if got := tt.text(3 * time.Second); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestMeterCountsBytesAndErasesItsLine(t *testing.T) {
	var screen, copied bytes.Buffer
	m := &Meter{terminal: &screen, begun: time.Now(), ended: make(chan struct{})}
	m.stopped.Go(func() { m.run(time.Hour) })
	for range 2 { // the second upload simulates a retry at another node
		if _, err := io.Copy(&copied, m.Sending(strings.NewReader("12345"), 5)); err != nil {
			t.Fatal(err)
		}
	}
	m.draw()
	sent := m.progress
	_, err := io.Copy(&copied, m.Receiving(strings.NewReader("abc"), 4))
	if err != nil || copied.String() != "1234512345abc" || sent != (progress{5, 5, false}) || m.progress != (progress{3, 4, true}) {
		t.Errorf("got %q, %+v, then %+v: %v", copied.String(), sent, m.progress, err)
	}
	m.Stop()
	m.Stop()
	if got := screen.String(); !strings.Contains(got, "5 bytes sent") || !strings.HasSuffix(got, "\r\x1b[K") {
		t.Errorf("the screen shows %q", got)
	}
	var none *Meter
	none.Stop()
}
