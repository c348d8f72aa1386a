package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing"
	"floe/transport/routeload"
	"floe/transport/textfile"
)

const (
	// RoutesLimit is the maximum size of a route file, in bytes.
	RoutesLimit = 128 << 20
	// seedTimeout limits one attempt to load the seed.
	seedTimeout = time.Minute
	// seedPause is the maximum delay between attempts.
	seedPause = time.Second
)

// seedGroup is the part of the cluster that seed uses.
type seedGroup interface {
	routeload.Cluster
	Changed() <-chan struct{}
}

// seed loads the initial routes into a cluster that has never had any. Every node may have a seed file, and the first
// to load it wins.
type seed struct {
	path    string
	options routing.Options
	group   seedGroup
	log     hclog.Logger
	// problem reports a problem that lasts while the routes are at the given version.
	problem func(text string, version uint64)

	leftOut []string // the blocks that were left out, and why
}

// run loads the seed as soon as possible, or reports why it cannot be loaded. A bad seed does not stop the node.
func (s *seed) run(ctx context.Context) error {
	if s.path == "" {
		return nil
	}
	u, err := s.read()
	if err != nil {
		s.fail(err)
		return nil
	}
	for ctx.Err() == nil {
		changed := s.group.Changed()
		if s.try(ctx, u) {
			return nil
		}
		wake.After(ctx, seedPause, changed)
	}
	return nil
}

func (s *seed) fail(err error) {
	s.log.Warn("cannot load the seed routes", "file", s.path, "error", err)
	s.problem(fmt.Sprintf("cannot load the seed routes: %s: %v", s.path, err), 0)
}

func (s *seed) read() (routing.Update, error) {
	info, err := os.Stat(s.path)
	if err != nil {
		return routing.Update{}, withoutPath(err)
	}
	if info.Size() > RoutesLimit {
		return routing.Update{}, fmt.Errorf("more than %d bytes", RoutesLimit)
	}
	text, err := textfile.Read(s.path)
	if err != nil {
		return routing.Update{}, withoutPath(err)
	}
	return s.parse(string(text))
}

// parse parses a seed. Like the RMR library, it leaves out a map with a wrong count. A route table with a wrong count
// fails the whole seed: once anything is loaded, the corrected file would be skipped.
func (s *seed) parse(text string) (routing.Update, error) {
	strict := routing.Parse(text, s.options)
	otherError := func(f routing.Finding) bool { return f.Severity == routing.Error && f.Code != routing.BadCount }
	if strict.Err() == nil || slices.ContainsFunc(strict.Findings, otherError) {
		return strict.Update, strict.Err()
	}
	options := s.options
	options.LeaveOut = true
	p := routing.Parse(text, options)
	if !slices.ContainsFunc(p.Update.Blocks, func(b routing.Block) bool { return b.Kind == routing.FullTable }) {
		return routing.Update{}, strict.Err()
	}
	for _, f := range p.Findings {
		if f.Code == routing.BadCount {
			s.leftOut = append(s.leftOut, fmt.Sprintf("line %d: %s", f.Line, f.Text))
		}
	}
	return p.Update, p.Err()
}

// withoutPath removes the file name from an error, for messages that already contain it.
func withoutPath(err error) error {
	var at *os.PathError
	if errors.As(err, &at) {
		return at.Err
	}
	return err
}

// try makes one attempt, and reports whether seeding is finished.
func (s *seed) try(ctx context.Context, u routing.Update) bool {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	v, err := s.group.Read(ctx)
	if err != nil {
		return false
	}
	if v.Routes.LoadedAt != 0 {
		s.log.Info("seed routes skipped: the cluster has routes", "file", s.path, "version", v.Routes.LoadedAt)
		return true
	}
	r, err := routeload.New(s.group).Load(ctx, u, fsm.AtVersion(0), "seed "+s.path)
	switch {
	case err == nil:
		s.log.Info("seed routes loaded", "file", s.path, "routes", r.Routes, "meids", r.MEIDs, "version", r.Version)
		if reason := strings.Join(s.leftOut, "; "); reason != "" {
			s.log.Warn("the seed routes have a wrong count", "file", s.path, "reason", reason)
			s.problem(fmt.Sprintf("the seed routes have a wrong count: %s: %s", s.path, reason), r.Version)
		}
		return true
	case errors.Is(err, fsm.ErrRoutes):
		s.fail(err)
		return true
	}
	return false // too early, or another node was first; the next attempt finds out
}

// seedProblem is a problem with the seed routes, which ends when the routes are no longer at this version.
type seedProblem struct {
	text    string
	version uint64
}

// seedRoutes loads --seed-routes.
func (n *Node) seedRoutes(ctx context.Context) error {
	s := &seed{
		path: n.options.SeedRoutes, options: routing.Options{RefuseReserved: n.options.RefuseReserved},
		group: n.cluster, log: n.log,
		problem: func(text string, version uint64) { n.seedProblem.Store(&seedProblem{text, version}) },
	}
	return s.run(fsm.WithAutomatic(ctx))
}

func (n *Node) seedProblems() []string {
	if p := n.seedProblem.Load(); p != nil && n.cluster.View().Routes.LoadedAt == p.version {
		return []string{p.text}
	}
	return nil
}
