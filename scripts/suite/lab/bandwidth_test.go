package lab

import (
	"testing"
	"time"
)

func TestBandwidthSpacesFramesAndLimitsQueue(t *testing.T) {
	l, now := lane{Quality: Quality{Mbit: 4}.and(Quality{}).and(Quality{Mbit: 2})}, time.Now()
	for i := range time.Duration(101) { // 1000 bytes take 4 ms
		if sent, fits := l.transmit(now, 1000); !fits || sent.Sub(now) != (i+1)*4*time.Millisecond {
			t.Fatalf("frame %d: sent after %v, fits %t", i, sent.Sub(now), fits)
		}
	}
	if _, fits := l.transmit(now, 1000); fits {
		t.Error("the queue holds more than 400 ms")
	}
	later := now.Add(time.Minute)
	if sent, _ := l.transmit(later, 1000); sent.Sub(later) != 4*time.Millisecond {
		t.Errorf("an idle line sent a frame after %v", sent.Sub(later))
	}
}
