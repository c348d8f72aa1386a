package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"floe/scripts/floetest/linux"
)

// The delay line gives servers on one machine a long round trip, without netem, which kernels often lack. It is a TUN
// device with the address nearIP. A packet to farIP comes back half a round trip later with its two addresses swapped,
// which leaves its checksums valid. So a server that listens on nearIP and advertises farIP is far away from the other
// servers, and their TCP sees the real delay. Clients connect to nearIP and have none.
//
// A line without a rate must not be the bottleneck, so it carries packets of 64 KB without computing checksums, and TCP
// may buffer more than a round trip of data. A line with a rate has the MTU of Ethernet, and TCP keeps its buffers.
const (
	delayLineCommand = "delay-line" // the argument with which benchrun runs itself as the line
	farRoundTrip     = 20 * time.Millisecond
	nearIP, farIP    = "10.0.0.1", "10.0.0.2"

	virtioHeaderSize = 10 // precedes each packet, and tells the kernel that the checksum needs no verification
	maxPackets       = 1 << 14
)

// delayLine describes the line.
type delayLine struct {
	roundTrip time.Duration
	rate      int // bytes per second in each direction, for all connections together; 0 means unlimited
}

func (l delayLine) settings() string {
	return fmt.Sprintf("%d %d", l.roundTrip, l.rate)
}

// with calls f in a new network namespace that has the delay line. Only the sockets and processes that f
// creates on its own goroutine are in the namespace.
func (l delayLine) with(ctx context.Context, f func() error) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer home.Close()
	runtime.LockOSThread()
	if err := linux.NewNetwork(); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("the delay line needs root to create a network namespace: %w", err)
	}
	defer func() {
		if err := linux.EnterNetwork(home); err != nil {
			panic(err) // later rows would run in the wrong namespace
		}
		runtime.UnlockOSThread()
	}()
	line, err := startChild(self, delayLineCommand, l.settings())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, line.kill(), line.stop()) }()
	if _, err := line.waitLine(ctx, "ready"); err != nil {
		return err
	}
	return f()
}

// serveDelayLine sets up the current network namespace, prints "ready", and delays packets until it is killed.
func serveDelayLine(settings string, stdout io.Writer) error {
	var l delayLine
	if _, err := fmt.Sscan(settings, &l.roundTrip, &l.rate); err != nil {
		return fmt.Errorf("parse the line's settings: %w", err)
	}
	device, err := l.openDevice()
	if err != nil {
		return err
	}
	fmt.Fprintln(stdout, "ready")
	type packet struct {
		due  time.Time
		size int
		data [virtioHeaderSize + 1<<16]byte
	}
	free := sync.Pool{New: func() any { return new(packet) }}
	bottlenecks := [2]bottleneck{west: {rate: l.rate}, east: {rate: l.rate}}
	queues := [2]chan *packet{make(chan *packet, maxPackets), make(chan *packet, maxPackets)}
	for _, queue := range queues {
		go func() {
			for p := range queue {
				time.Sleep(time.Until(p.due))
				_, _ = device.Write(p.data[:p.size]) // a failed write is a lost packet, as on a real network
				free.Put(p)
			}
		}()
	}
	for {
		p := free.Get().(*packet)
		if p.size, err = device.Read(p.data[:]); err != nil {
			return err
		}
		ip := p.data[virtioHeaderSize:]
		if ip[0]>>4 != 4 {
			continue
		}
		to := destinationSite(ip)
		sent, ok := bottlenecks[to].admit(time.Now(), p.size-virtioHeaderSize)
		if !ok {
			free.Put(p)
			continue
		}
		source, destination := (*[4]byte)(ip[12:]), (*[4]byte)(ip[16:])
		*source, *destination = *destination, *source
		p.due = sent.Add(l.roundTrip / 2)
		queues[to] <- p
	}
}

// carriedBytes returns how many bytes have crossed the line of the calling thread's namespace.
func carriedBytes() (float64, error) {
	_, counters, _ := strings.Cut(readText("/proc/thread-self/net/dev"), "line:")
	return strconv.ParseFloat(firstWord(strings.TrimSpace(counters)), 64)
}

// openDevice creates the line's device. It refuses a namespace that is in use, because it changes TCP's settings.
func (l delayLine) openDevice() (*os.File, error) {
	if up, err := exec.Command("ip", "link", "show", "up").Output(); err != nil || len(up) > 0 {
		return nil, errors.Join(errors.New("the delay line needs a new network namespace"), err)
	}
	device, err := linux.OpenTUN("line")
	if err != nil {
		return nil, err
	}
	mtu := 65000
	if l.rate > 0 {
		mtu = 1500
	}
	setup := exec.Command("ip", "-batch", "-")
	setup.Stdin = strings.NewReader(fmt.Sprintf(
		"link set lo up\naddress add %s/24 dev line\nlink set line mtu %d txqueuelen %d up\nroute add %s dev line congctl bbr\n",
		nearIP, mtu, maxPackets, farIP))
	if out, err := setup.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("ip: %w: %s", err, out)
	}
	if l.rate > 0 {
		return device, nil
	}
	return device, errors.Join(
		os.WriteFile("/proc/sys/net/ipv4/tcp_wmem", []byte("4096 16384 33554432"), 0),
		os.WriteFile("/proc/sys/net/ipv4/tcp_rmem", []byte("4096 131072 33554432"), 0))
}
