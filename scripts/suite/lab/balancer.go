package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"floe/scripts/floetest/linux"
)

// BalancerAddress is where each node of the home cluster finds the load balancer of the far one. Each has an instance in
// its own namespace, so that the network faults between two nodes still apply.
const BalancerAddress = "127.0.0.1:7500"

const (
	// balancerMark exempts a socket from the rule that hides the far nodes.
	balancerMark = 1
	// The balancer resets each connection after one to three times resetAfter.
	resetAfter = 3 * time.Second
)

// StartBalancer makes the far cluster reachable from the home cluster only at [BalancerAddress].
func (l *Lab) StartBalancer() (stop func(), err error) {
	if !l.Namespaces {
		return nil, errors.New("the balancer needs root")
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	stop = func() {
		cancel()
		running.Wait()
	}
	for _, n := range l.Site(false) {
		var listener net.Listener
		err := n.Within(func() (err error) {
			if err := run(l.hidingRules(), "nft", "-f", "-"); err != nil {
				return err
			}
			listener, err = net.Listen("tcp", BalancerAddress)
			return err
		})
		if err != nil {
			stop()
			return nil, fmt.Errorf("start the balancer at %s: %w", n.Name, err)
		}
		context.AfterFunc(ctx, func() { listener.Close() })
		running.Go(func() {
			for from, err := listener.Accept(); err == nil; from, err = listener.Accept() {
				running.Go(func() { n.balance(ctx, from) })
			}
		})
	}
	return stop, nil
}

// hidingRules returns the nft script that drops direct connections to any address that a far node can have.
func (l *Lab) hidingRules() string {
	var hosts []string
	for _, n := range l.Site(true) {
		hosts = append(hosts, n.Host)
		for moves := 1; moves <= peerAddresses; moves++ {
			hosts = append(hosts, n.movedHost(moves))
		}
	}
	return fmt.Sprintf(`add table inet balancer
add chain inet balancer out { type filter hook output priority 0; }
add rule inet balancer out ip daddr { %s } tcp dport { %d, %d } tcp flags == syn meta mark != %d drop
`, strings.Join(hosts, ", "), PeerPort, IcePort, balancerMark)
}

// balance passes a connection of this node on to a far node, until it is due for its reset.
func (n *Node) balance(ctx context.Context, from net.Conn) {
	defer from.Close()
	to, err := n.dialAnyFarNode(ctx)
	if err != nil {
		return
	}
	ctx, end := context.WithTimeout(ctx, resetAfter+rand.N(2*resetAfter))
	defer end()
	var copying sync.WaitGroup
	for _, pair := range [][2]net.Conn{{to, from}, {from, to}} {
		copying.Go(func() {
			defer end()
			_, _ = io.Copy(pair[0], pair[1]) // connections are cut on purpose
		})
	}
	<-ctx.Done()
	from.Close()
	to.Close()
	copying.Wait()
}

// dialAnyFarNode tries the far nodes in random order. As with a readiness probe, a frozen one gets no new connection.
func (n *Node) dialAnyFarNode(ctx context.Context) (to net.Conn, err error) {
	dialer := net.Dialer{Timeout: time.Second, Control: markSocket}
	far := n.lab.Site(true)
	for _, i := range rand.Perm(len(far)) {
		var p process
		far[i].update(func() { p = far[i].Process })
		if p.paused() {
			err = fmt.Errorf("%s is frozen", far[i].Name)
			continue
		}
		err = n.Within(func() (err error) {
			to, err = dialer.DialContext(ctx, "tcp", far[i].Peer())
			return err
		})
		if err == nil {
			break
		}
	}
	return to, err
}

func markSocket(_, _ string, socket syscall.RawConn) error {
	var refused error
	err := socket.Control(func(fd uintptr) {
		refused = linux.MarkPackets(fd, balancerMark)
	})
	return errors.Join(err, refused)
}
