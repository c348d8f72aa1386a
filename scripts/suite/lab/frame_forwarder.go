package lab

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"floe/scripts/floetest/linux"
)

// The wire is a process that forwards frames between a node's veth pair and the hub's bridge:
//
//	node --veth-- [bridge b-NODE] --TAP i-NODE-- wire --TAP o-NODE-- [bridge br0]
//
// Frames from the node pass unchanged. Frames to it are degraded according to the line from their sender.

// wireReady is what the wire prints once it forwards.
const wireReady = "ready\n"

func sideBridge(node string) string { return "b-" + node }

// ServeWire runs the wire, and never returns, if this process was started as one. Otherwise it returns at once.
// Programs that use [Lab.Spoil] must call it first.
func ServeWire() {
	if len(os.Args) != 3 || os.Args[1] != wireArgument {
		return
	}
	number, err := strconv.Atoi(os.Args[2])
	if err == nil {
		err = serveWire(number)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func serveWire(number int) error {
	l, err := load(number)
	if err != nil {
		return err
	}
	failed := make(chan error)
	for _, n := range l.degradedNodes() {
		inner, outer, err := l.insert(n)
		if err != nil {
			return err
		}
		go func() { failed <- forward(inner, outer, nil) }()
		go func() { failed <- forward(outer, inner, l.lanes(n, inner)) }()
	}
	if _, err := fmt.Print(wireReady); err != nil {
		return err
	}
	return <-failed
}

// insert creates the TAP devices of a node and routes its traffic through them.
func (l *Lab) insert(n *Node) (inner, outer *os.File, err error) {
	if inner, err = linux.OpenTAP("i-" + n.Name); err != nil {
		return nil, nil, err
	}
	if outer, err = linux.OpenTAP("o-" + n.Name); err != nil {
		return nil, nil, err
	}
	side := sideBridge(n.Name)
	return inner, outer, ipAll([]string{ // this process is in the hub
		"link add " + side + " type bridge",
		"link set " + side + " up",
		"link set i-" + n.Name + " master " + side + " up",
		"link set o-" + n.Name + " master br0 up",
		"link set " + n.Name + " master " + side,
	})
}

// lanes returns a lane for each degraded line to a node, by source address.
func (l *Lab) lanes(n *Node, to *os.File) map[[4]byte]*lane {
	lanes := map[[4]byte]*lane{}
	for name, quality := range l.linesTo(n.Name) {
		from, err := l.Node(name)
		if err != nil {
			continue
		}
		one := newLane(quality, to)
		for _, host := range from.hosts() {
			lanes[ipv4Bytes(host)] = one
		}
	}
	return lanes
}

// forward copies frames. A frame whose sender has a lane goes through that lane.
func forward(from, to *os.File, lanes map[[4]byte]*lane) error {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return err
		}
		frame := buffer[:n]
		if sender, ok := sourceOf(frame); ok && lanes[sender] != nil {
			lanes[sender].take(frame)
			continue
		}
		_, _ = to.Write(frame) // a failed write is a lost frame, as on a real network
	}
}

// lane emulates one degraded line.
type lane struct {
	Quality
	to    *os.File
	queue chan queuedFrame
	idle  time.Time // when a line of limited bandwidth will have sent all queued frames
}

// queuedFrame is a frame that waits to be sent.
type queuedFrame struct {
	due   time.Time
	frame []byte
}

// laneCapacity is how many frames a lane queues. Further frames are dropped.
const laneCapacity = 8192

// reorderDelay is the extra delay of a reordered frame.
const reorderDelay = 15 * time.Millisecond

func newLane(q Quality, to *os.File) *lane {
	l := &lane{Quality: q, to: to, queue: make(chan queuedFrame, laneCapacity)}
	go l.run()
	return l
}

// run sends the queued frames in order, each when it is due.
func (l *lane) run() {
	for h := range l.queue {
		time.Sleep(time.Until(h.due))
		_, _ = l.to.Write(h.frame)
	}
}

// take applies the line's faults to a frame and queues a copy of it.
func (l *lane) take(frame []byte) {
	if chance(l.Loss) {
		return
	}
	sent, fits := l.transmit(time.Now(), len(frame))
	if !fits {
		return
	}
	h := queuedFrame{due: sent.Add(l.delay()), frame: append([]byte(nil), frame...)}
	if chance(l.Corrupt) {
		damage(h.frame, PeerPort)
	}
	if chance(l.Duplicate) {
		l.put(h)
	}
	if chance(l.Reorder) {
		time.AfterFunc(time.Until(h.due)+reorderDelay, func() { _, _ = l.to.Write(h.frame) })
		return
	}
	l.put(h)
}

// longestQueue is how long a frame may wait for a line of limited bandwidth.
const longestQueue = 400 * time.Millisecond

// transmit returns when the last bit of a frame enters the line. It returns false if the queue is full.
func (l *lane) transmit(now time.Time, size int) (sent time.Time, fits bool) {
	if l.Mbit == 0 {
		return now, true
	}
	wait := max(0, l.idle.Sub(now))
	if wait > longestQueue {
		return now, false
	}
	l.idle = now.Add(wait + time.Duration(size)*8*time.Microsecond/time.Duration(l.Mbit))
	return l.idle, true
}

// put queues a frame, or drops it if the queue is full.
func (l *lane) put(h queuedFrame) {
	select {
	case l.queue <- h:
	default:
	}
}

func (l *lane) delay() time.Duration {
	d := l.Delay
	if l.Jitter > 0 {
		d += rand.N(2*l.Jitter) - l.Jitter
	}
	return max(0, d)
}

func chance(percent int) bool { return rand.IntN(100) < percent }
