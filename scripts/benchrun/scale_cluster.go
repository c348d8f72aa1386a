package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	scaleVoters   = 3
	scaleMaxNodes = 250 // fits into a /24 subnet
	// scaleLimit is the timeout of every wait. It exceeds the targets, so that a missed target still gets a value.
	scaleLimit = 3 * time.Minute
)

// scaleCluster is a cluster with default settings, in which each node has its own loopback address.
type scaleCluster struct {
	fleet
	program string
	voters  int
	subnet  string       // the first three bytes of the addresses
	claim   net.Listener // keeps other runs and the process tests out of the subnet
}

// onScaleCluster starts all nodes at once and calls measure when they have formed a cluster.
func (b *bench) onScaleCluster(ctx context.Context, nodes int,
	measure func(context.Context, *scaleCluster, sample) error) (_ sample, err error) {
	c := &scaleCluster{program: b.floePath, voters: min(nodes, scaleVoters)}
	if c.dir, err = os.MkdirTemp(b.temp, "data"); err != nil {
		return nil, err
	}
	if err := c.claimSubnet(); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	begin := time.Now()
	for i := range nodes {
		if _, err := c.start(i); err != nil {
			return nil, err
		}
	}
	if err := c.awaitFormed(ctx); err != nil {
		return nil, err
	}
	s := sample{scaleFormed: time.Since(begin).Seconds()}
	if err := measure(ctx, c, s); err != nil {
		return nil, fmt.Errorf("%w; partial sample: %v", err, s)
	}
	return s, nil
}

func (c *scaleCluster) claimSubnet() (err error) {
	for range 100 {
		c.subnet = fmt.Sprintf("127.%d.%d.", 1+rand.IntN(253), rand.IntN(256))
		if c.claim, err = net.Listen("tcp", c.subnet+"1:7399"); err == nil {
			break
		}
	}
	return err
}

func (c *scaleCluster) ip(i int) string { return c.subnet + strconv.Itoa(i+2) }

// start starts node i, which is either the next new node or one that was killed.
func (c *scaleCluster) start(i int) (*server, error) {
	id, ip := fmt.Sprintf("n%d", i+1), c.ip(i)
	n := nodeConfig{id: id, dir: filepath.Join(c.dir, id), ip: ip}
	var seeds []string
	for voter := range c.voters {
		seeds = append(seeds, c.ip(voter)+":7400")
	}
	flags := bootstrapFlags(seeds)
	if i >= c.voters {
		flags = []string{"--join", strings.Join(seeds, ","), "--non-voter"}
	}
	command := n.floeCommand(c.program, flags...)
	n.ice, n.http, n.rtg = ip+":10000", ip+":7480", ip+":4561" // floe's defaults, so the command line omits them
	s, err := startServer(n, command)
	if err != nil {
		return nil, err
	}
	if i == len(c.servers) {
		c.servers = append(c.servers, nil)
	}
	c.servers[i] = s
	return s, nil
}

// awaitFormed waits until every node is ready, knows all members, and has its intended role of voter or non-voter.
func (c *scaleCluster) awaitFormed(ctx context.Context) error {
	for i, s := range c.servers {
		err := s.eventually(ctx, func(ctx context.Context) error {
			if err := readyz(ctx, s.http); err != nil {
				return err
			}
			g, err := s.gauges(ctx)
			members, votes := int(g["floe_members"]), g["floe_voter"] == 1
			if err == nil && (members != len(c.servers) || votes != (i < c.voters)) {
				return fmt.Errorf("knows %d members; voter: %t", members, votes)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// leader returns the leader's index and term. It reads the metrics, because a status request would open connections
// between the nodes.
func (c *scaleCluster) leader(ctx context.Context) (at int, term float64, err error) {
	err = c.servers[0].eventually(ctx, func(ctx context.Context) error {
		for i, s := range c.servers[:c.voters] {
			if g, err := s.gauges(ctx); err != nil || g["floe_leader"] == 1 {
				at, term = i, g["floe_raft_term"]
				return err
			}
		}
		return errors.New("no leader")
	})
	return at, term, err
}

// idleCores returns how many cores all nodes keep busy over a period.
func (c *scaleCluster) idleCores(ctx context.Context, period time.Duration) (float64, error) {
	begin := time.Now()
	before, errBefore := c.cpu()
	errSleep := sleep(ctx, period)
	after, errAfter := c.cpu()
	return float64(after-before) / float64(time.Since(begin)), errors.Join(errBefore, errSleep, errAfter)
}

// close kills the nodes, because a graceful stop of each would take minutes without a quorum.
func (c *scaleCluster) close() error {
	var errs []error
	for _, s := range c.servers {
		if s.exited() {
			errs = append(errs, s.errorWithOutput("exited during the run"))
		}
		errs = append(errs, s.killGroup())
	}
	for _, s := range c.servers {
		<-s.done
	}
	return errors.Join(append(errs, os.RemoveAll(c.dir), c.claim.Close())...)
}

// eventually repeats try until it succeeds, the server exits or scaleLimit has passed.
func (s *server) eventually(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, scaleLimit)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if s.exited() || sleep(ctx, 20*time.Millisecond) != nil {
			return s.errorWithOutput(err.Error())
		}
	}
}

// gauges returns the node's metrics by name.
func (s *server) gauges(ctx context.Context) (map[string]float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.http+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	request.Close = true
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	values := map[string]float64{}
	for line := range strings.SplitSeq(string(text), "\n") {
		name, number, _ := strings.Cut(line, " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			values[name] = value
		}
	}
	return values, err
}
