package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// Reaches reports whether this node can open a TCP connection to another within the limit.
func (n *Node) Reaches(other *Node, limit time.Duration) (bool, error) {
	return n.ReachesContext(context.Background(), other, limit)
}

// ReachesContext is like Reaches, but reports false as soon as ctx is done.
func (n *Node) ReachesContext(ctx context.Context, other *Node, limit time.Duration) (bool, error) {
	listener, err := other.Listen()
	if err != nil {
		return false, err
	}
	defer listener.Close()
	var conn net.Conn
	var failed error
	err = n.lab.within(n.Name, func() error {
		conn, failed = (&net.Dialer{Timeout: limit}).DialContext(ctx, "tcp", listener.Addr().String())
		return nil
	})
	if err != nil {
		return false, err
	}
	if failed != nil {
		return false, nil // the listener is open, so only a network fault makes the dial fail
	}
	return true, conn.Close()
}

// Probe calls Reaches for all pairs of nodes concurrently. The result's keys have the form "n1>n2".
func (l *Lab) Probe(limit time.Duration) (map[string]bool, error) {
	out := map[string]bool{}
	var errs []error
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, from := range l.Nodes {
		for _, to := range l.Nodes {
			if from == to {
				continue
			}
			all.Go(func() {
				ok, err := from.Reaches(to, limit)
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					errs = append(errs, fmt.Errorf("%s to %s: %w", from.Name, to.Name, err))
				}
				out[from.Name+">"+to.Name] = ok
			})
		}
	}
	all.Wait()
	return out, errors.Join(errs...)
}

// Packet is a probe packet that arrived.
type Packet struct {
	Number int
	Took   time.Duration
	// Damaged is set if the content differs from what was sent.
	Damaged bool
}

// Send sends count UDP packets to another node's peer port, which must be free, and returns those that arrive, in order
// of arrival. It waits until count have arrived, or for limit after the last one was sent.
func (n *Node) Send(to *Node, count int, limit time.Duration) ([]Packet, error) {
	return n.sendTo(to, to.Peer(), count, limit)
}

// Loses sends count UDP packets to a free port of another node, and returns how many do not arrive promptly.
func (n *Node) Loses(to *Node, count int) (int, error) {
	packets, err := n.sendTo(to, to.Host+":0", count, 200*time.Millisecond)
	arrived := map[int]bool{}
	for _, p := range packets {
		arrived[p.Number] = true
	}
	return count - len(arrived), err
}

func (n *Node) sendTo(to *Node, address string, count int, limit time.Duration) ([]Packet, error) {
	var in net.PacketConn
	err := to.lab.within(to.Name, func() (err error) {
		in, err = net.ListenPacket("udp", address)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer in.Close()
	out, err := n.Dial(context.Background(), "udp", in.LocalAddr().String())
	if err != nil {
		return nil, err
	}
	defer out.Close()
	start := time.Now()
	sent := make([]time.Time, count)
	failed := make(chan error, 1)
	go func() { failed <- sendAll(out, in, sent, limit) }()
	packets := receiveAll(in, count, start)
	if err := <-failed; err != nil {
		return nil, err
	}
	for i, p := range packets {
		packets[i].Took = p.Took - sent[p.Number%count].Sub(start)
	}
	return packets, nil
}

// probeInterval is the time between the packets of a probe.
const probeInterval = 3 * time.Millisecond

func sendAll(out net.Conn, in net.PacketConn, sent []time.Time, limit time.Duration) error {
	defer func() { _ = in.SetReadDeadline(time.Now().Add(limit)) }()
	for i := range sent {
		sent[i] = time.Now()
		if _, err := out.Write(probeBytes(i)); err != nil {
			return err
		}
		time.Sleep(probeInterval)
	}
	return nil
}

// receiveAll receives up to count packets. It sets Took to the time since start, which the caller corrects.
func receiveAll(in net.PacketConn, count int, start time.Time) []Packet {
	var packets []Packet
	buffer := make([]byte, 2048)
	for len(packets) < count {
		n, _, err := in.ReadFrom(buffer)
		if err != nil {
			return packets
		}
		number := int(buffer[0])<<8 | int(buffer[1])
		packets = append(packets, Packet{number, time.Since(start), !bytes.Equal(buffer[:n], probeBytes(number))})
	}
	return packets
}

// probeBytes returns the content of a probe packet: its number, repeated.
func probeBytes(number int) []byte {
	b := make([]byte, 400)
	for i := range b {
		b[i] = byte(number >> (8 * (1 - i%2)))
	}
	return b
}

// Output runs a command in the hub namespace and returns its stdout, even if it fails. An error includes its stderr.
func (l *Lab) Output(ctx context.Context, argv ...string) (string, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = environment()
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &stderr, 15*time.Second
	if err := l.within(hub, cmd.Start); err != nil {
		return "", err
	}
	if err := cmd.Wait(); err != nil {
		reason := strings.ReplaceAll(stderr.String(), `\n`, "; ") // floe escapes the line breaks in a node's response
		return out.String(), fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, reason)
	}
	return out.String(), nil
}
