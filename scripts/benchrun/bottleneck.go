package main

import (
	"encoding/binary"
	"fmt"
	"time"
)

// maxQueueDelay is the length of a bottleneck's queue. Routers commonly buffer 100 to 250 ms. With a shorter
// queue, TCP is still repairing the losses of its slow start when a measurement begins.
const maxQueueDelay = 200 * time.Millisecond

// bottleneck is one direction of the delay line: a queue that sends at a fixed rate, and drops packets while it is full.
type bottleneck struct {
	rate   int       // bytes per second; 0 means unlimited
	idleAt time.Time // when the last queued packet will have been sent
}

// admit queues a packet and returns when it will have been sent, or reports false if it is dropped.
func (b *bottleneck) admit(now time.Time, size int) (sent time.Time, ok bool) {
	if b.rate == 0 {
		return now, true
	}
	wait := max(b.idleAt.Sub(now), 0)
	if wait >= maxQueueDelay {
		return time.Time{}, false
	}
	b.idleAt = now.Add(wait + time.Duration(size)*time.Second/time.Duration(b.rate))
	return b.idleAt, true
}

// site is one end of the delay line. Both ends have the same IP address, so each listens on its own range of ports.
type site int

const (
	east site = iota // publishes
	west             // subscribes

	firstSitePort, portsPerSite = 7000, 100
)

// The ports of a site, as offsets into its range.
const (
	peerPort = iota
	httpPort
	clientPort
	publishPort
	subscriberPort
	natsPort
)

func (s site) String() string { return [...]string{"east", "west"}[s] }
func (s site) other() site    { return 1 - s }

func (s site) port(offset int) int { return firstSitePort + int(s)*portsPerSite + offset }

func (s site) owns(port uint16) bool {
	return int(port) >= s.port(0) && int(port) < s.port(portsPerSite)
}

func (s site) address(ip string, offset int) string { return fmt.Sprintf("%s:%d", ip, s.port(offset)) }

func (s site) endpoint(ip string, offset int) string {
	return fmt.Sprintf("tcp -h %s -p %d", ip, s.port(offset))
}

// destinationSite returns the site to which an IPv4 packet of TCP or UDP travels.
func destinationSite(ip []byte) site {
	ports := ip[4*(ip[0]&0x0f):]
	if east.owns(binary.BigEndian.Uint16(ports)) || west.owns(binary.BigEndian.Uint16(ports[2:])) {
		return west
	}
	return east
}
