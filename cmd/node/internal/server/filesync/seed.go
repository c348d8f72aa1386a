package filesync

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/routing"
	"floe/transport/routeload"
	"floe/transport/textfile"
)

// Seed loads the initial routes into a cluster that has never had any. Every node may have a seed file, and the first
// to load it wins.
type Seed struct {
	Path    string // empty if there is no file
	Limit   int64  // bytes
	Options routing.Options
	Cluster Cluster
	Log     hclog.Logger

	leftOut []string // the blocks that were left out, and why
	problem atomic.Pointer[seedProblem]
}

// seedProblem is why the seed, or a part of it, was not loaded.
type seedProblem struct {
	text  string
	lasts func(*fsm.View) bool
}

// Run loads the seed as soon as possible, or reports why it cannot be loaded.
func (s *Seed) Run(ctx context.Context) {
	if s.Path == "" {
		return
	}
	u, err := s.read()
	if err != nil {
		s.fail(err)
		return
	}
	retry(ctx, s.Cluster, func(ctx context.Context) bool { return s.step(ctx, u) })
}

// Check reads and parses the file, and loads nothing.
func (s *Seed) Check() error {
	_, err := s.read()
	return err
}

// Problems explains why the seed, or a part of it, was not loaded, for as long as that matters.
func (s *Seed) Problems() []string {
	if p := s.problem.Load(); p != nil && p.lasts(s.Cluster.View()) {
		return []string{p.text}
	}
	return nil
}

func (s *Seed) fail(err error) {
	s.Log.Warn("cannot load the seed routes", "file", s.Path, "error", err)
	s.problem.Store(&seedProblem{fmt.Sprintf("cannot load the seed routes: %s: %v", s.Path, err), needsSeed})
}

func (s *Seed) read() (routing.Update, error) {
	info, err := os.Stat(s.Path)
	if err != nil {
		return routing.Update{}, withoutPath(err)
	}
	if info.Size() > s.Limit {
		return routing.Update{}, fmt.Errorf("more than %d bytes", s.Limit)
	}
	text, err := textfile.Read(s.Path)
	if err != nil {
		return routing.Update{}, withoutPath(err)
	}
	return s.parse(string(text))
}

// parse parses a seed. Like the RMR library, it leaves out a map with a wrong count. A route table with a wrong count
// fails the whole seed: once anything is loaded, the corrected file would be skipped.
func (s *Seed) parse(text string) (routing.Update, error) {
	strict := routing.Parse(text, s.Options)
	otherError := func(f routing.Finding) bool { return f.Severity == routing.Error && f.Code != routing.BadCount }
	if strict.Err() == nil || slices.ContainsFunc(strict.Findings, otherError) {
		return strict.Update, strict.Err()
	}
	options := s.Options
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

// needsSeed reports whether the cluster has had neither a seed nor a loaded route. MEIDs that were set do not count,
// unless applications already rely on the cluster's routes.
func needsSeed(v *fsm.View) bool {
	return len(v.File(SeedFlag).Applied) == 0 && (v.Routes.LoadedAt == 0 || !v.Routes.Established())
}

// step makes one attempt, and reports whether seeding is finished.
func (s *Seed) step(ctx context.Context, u routing.Update) (done bool) {
	v, err := s.Cluster.Read(ctx)
	if err != nil {
		return false
	}
	if !needsSeed(v) {
		s.Log.Info("seed routes skipped: the cluster has routes", "file", s.Path, "version", v.Routes.LoadedAt)
		return true
	}

	r, err := s.load(ctx, u, v.Routes)
	if errors.Is(err, fsm.ErrRoutes) {
		s.fail(err)
		return true
	}
	if err != nil {
		return false // too early, or another change was first; the next attempt finds out
	}
	s.reportLoad(r)

	if s.Cluster.View().Routes.Established() {
		return true
	}
	// The routes do not tell a seed of only MEIDs from MEIDs that a user has set.
	return record(ctx, s.Cluster, v.File(SeedFlag), fsm.FileCopy{Node: s.Cluster.ID(), Sum: SeedFlag}, true) == nil
}

// load loads the seed, unless a route or an MEID has been loaded since the given state was read.
func (s *Seed) load(ctx context.Context, u routing.Update, was fsm.Routes) (fsm.Result, error) {
	unchanged := fsm.AtVersion(0) // this alone lets derived routes change meanwhile
	if was.LoadedAt != 0 {
		unchanged = fsm.AtVersion(was.Version)
		u = withoutKnownMEIDs(u, was)
	}
	return routeload.New(s.Cluster).Load(ctx, u, unchanged, "seed "+s.Path)
}

func (s *Seed) reportLoad(r fsm.Result) {
	s.Log.Info("seed routes loaded", "file", s.Path, "routes", r.Routes, "meids", r.MEIDs, "version", r.Version)
	if reason := strings.Join(s.leftOut, "; "); reason != "" {
		s.Log.Warn("the seed routes have a wrong count", "file", s.Path, "reason", reason)
		s.problem.Store(&seedProblem{
			text:  fmt.Sprintf("the seed routes have a wrong count: %s: %s", s.Path, reason),
			lasts: func(v *fsm.View) bool { return v.Routes.LoadedAt == r.Version },
		})
	}
}

// withoutKnownMEIDs returns u without the MEIDs that users have set or deleted. Those changes are newer than the seed.
func withoutKnownMEIDs(u routing.Update, routes fsm.Routes) (rest routing.Update) {
	known := func(meid string) bool {
		_, owned := routes.Loaded.MEIDs.Owner(meid)
		return owned || routes.Gone.Has(meid)
	}

	for _, b := range u.Blocks {
		var records []routing.Record
		for _, r := range b.Records {
			namesMEIDs := len(r.MEIDs) > 0
			r.MEIDs = slices.DeleteFunc(slices.Clone(r.MEIDs), known)
			if !namesMEIDs || len(r.MEIDs) > 0 {
				records = append(records, r)
			}
		}
		b.Records = records
		rest.Blocks = append(rest.Blocks, b)
	}
	return rest
}
