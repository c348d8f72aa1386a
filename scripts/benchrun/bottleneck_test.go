package main

import (
	"encoding/binary"
	"testing"
	"time"
)

func TestBottleneckSendsAtItsRateAndDropsWhileFull(t *testing.T) {
	b := bottleneck{rate: 1_000_000}
	for _, now := range []time.Time{time.Unix(1, 0), time.Unix(60, 0)} { // idle time earns no burst
		for want := time.Millisecond; want <= maxQueueDelay; want += time.Millisecond {
			if sent, ok := b.admit(now, 1000); !ok || sent.Sub(now) != want {
				t.Fatalf("admitted: %t, sent after %v; want %v", ok, sent.Sub(now), want)
			}
		}
		if _, ok := b.admit(now, 1000); ok {
			t.Error("a full queue took a packet")
		}
		if _, ok := b.admit(now.Add(time.Millisecond), 1000); !ok {
			t.Error("a dropped packet took room in the queue")
		}
	}
}

func TestPacketsFindTheirDirectionWhicheverSiteDials(t *testing.T) {
	packet := func(from, to int) []byte {
		header := []byte{0: 0x45, 19: 0}
		return binary.BigEndian.AppendUint32(header, uint32(from)<<16|uint32(to))
	}
	const dialer = 40000
	for _, s := range []site{east, west} {
		port := s.port(peerPort)
		if destinationSite(packet(dialer, port)) != s || destinationSite(packet(port, dialer)) != s.other() {
			t.Errorf("wrong direction on a connection to the %s", s)
		}
	}
}
