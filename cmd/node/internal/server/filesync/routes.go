package filesync

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/routing"
	"floe/transport/routeload"
	"floe/transport/textfile"
)

const (
	routesFile = "routes-file"
	// A file of up to smallFile bytes is read at every poll, because an edit may
	// keep its size and modification time.
	smallFile = 1 << 20
)

var errNotInForce = errors.New("differs from the routes in force: update the file, or apply it with floe routes load")

// Routes loads a route file whenever it is edited. It polls, which also follows
// the symbolic links that Kubernetes swaps.
type Routes struct {
	Path    string // empty if there is no file
	Limit   int64  // bytes
	Options routing.Options
	Cluster Cluster
	Log     hclog.Logger

	file    *routeText // the version that was read last
	problem atomic.Value
}

// routeText is one version of the file.
type routeText struct {
	info    os.FileInfo
	sum     string
	update  routing.Update
	err     error // why the file cannot be loaded
	skipped error // the first record that is ignored

	settled    bool   // two polls read the same content, so the file is not being written
	comparedAt uint64 // the version of the loaded routes that differs was computed for
	differs    bool
}

// Run watches the file until ctx is done.
func (r *Routes) Run(ctx context.Context) {
	if r.Path != "" {
		poll(ctx, func(ctx context.Context) bool { r.step(ctx); return false })
	}
}

// Problems explains why the file is not in force, if it is not.
func (r *Routes) Problems() []string {
	if text, _ := r.problem.Load().(string); text != "" {
		return []string{text}
	}
	return nil
}

func (r *Routes) step(ctx context.Context) {
	if err := r.read(); err != nil {
		r.report(fmt.Errorf("not loaded: %w", err))
	} else if r.file.settled {
		r.report(r.sync(ctx))
	}
}

func (r *Routes) report(err error) {
	text := ""
	if err != nil {
		text = fmt.Sprintf("--routes-file %s: %v", r.Path, err)
	}
	if before := r.problem.Swap(text); err != nil && before != text {
		r.Log.Warn("--routes-file is not fully in force", "file", r.Path, "reason", err)
	}
}

// Check reads and parses the file, and loads nothing. It must not be called beside Run.
func (r *Routes) Check() error {
	if err := r.read(); err != nil {
		return withoutPath(err)
	}
	return r.file.err
}

func (r *Routes) read() error {
	info, err := os.Stat(r.Path)
	switch f := r.file; {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("not a regular file")
	case info.Size() > r.Limit:
		return fmt.Errorf("larger than %d bytes", r.Limit)
	case f != nil && info.Size() > smallFile && os.SameFile(info, f.info) &&
		info.Size() == f.info.Size() && info.ModTime().Equal(f.info.ModTime()):
		f.settled = true
		return nil
	}
	text, err := textfile.Read(r.Path)
	if err != nil {
		return err
	}
	sum := checksum(text)
	if r.file != nil && r.file.sum == sum {
		r.file.info, r.file.settled = info, true
		return nil
	}
	p := routing.Parse(string(text), r.Options)
	r.file = &routeText{info: info, sum: sum, update: p.Update, err: p.Err()}
	for _, finding := range slices.Backward(p.Findings) {
		if finding.Code == routing.UnknownWord {
			r.file.skipped = errors.New(finding.String())
		}
	}
	if r.file.err == nil && len(p.Findings) > 0 {
		r.Log.Warn("--routes-file has warnings; floe routes check lists all",
			"file", r.Path, "count", len(p.Findings), "first", p.Findings[0])
	}
	return nil
}

// sync loads the file if it was edited, and returns why it is not in force.
func (r *Routes) sync(ctx context.Context) error {
	f, v := r.file, r.Cluster.View()
	if recorded, _ := v.File(routesFile).Copy(r.Cluster.ID()); f.err == nil && recorded.Sum != f.sum {
		switch err := r.load(ctx); {
		case errors.Is(err, fsm.ErrRoutes):
			f.err = err
		case v.ClusterID == "", errors.Is(err, fsm.ErrRoutesChanged):
			return nil // the cluster is still forming, or another node was first
		case err != nil:
			return err
		}
		v = r.Cluster.View()
	}
	if f.err != nil {
		return fmt.Errorf("not loaded: %w", f.err)
	}
	if f.comparedAt != v.Routes.LoadedAt {
		_, changes, err := v.Routes.Loaded.Apply(f.update)
		f.comparedAt, f.differs = v.Routes.LoadedAt, err != nil || !changes.Empty()
	}
	if f.differs {
		return errNotInForce
	}
	return f.skipped
}

func (r *Routes) load(ctx context.Context) error {
	v, err := r.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	history := v.File(routesFile)
	now := fsm.FileCopy{Node: r.Cluster.ID(), Sum: r.file.sum, Modified: r.file.info.ModTime().UnixNano()}
	edited := isEdit(history, now)
	if edited {
		result, err := r.loadOver(ctx, v.Routes)
		if err != nil {
			return err
		}
		r.Log.Info("loaded --routes-file", "file", r.Path,
			"routes", result.Routes, "meids", result.MEIDs, "version", result.Version)
	}
	return record(ctx, r.Cluster, history, now, edited)
}

// loadOver loads the file unless other routes have been loaded since the given state was read, so that a slow node does
// not overwrite a later edit. Changes of derived routes do not count, as they may be frequent.
func (r *Routes) loadOver(ctx context.Context, was fsm.Routes) (fsm.Result, error) {
	loader, from := routeload.New(r.Cluster), routesFile+" "+r.Path
	result, err := loader.Load(ctx, r.file.update, fsm.AtVersion(was.Version), from)
	if errors.Is(err, fsm.ErrRoutesChanged) && r.Cluster.View().Routes.LoadedAt == was.LoadedAt {
		return loader.Load(ctx, r.file.update, fsm.Condition{}, from)
	}
	return result, err
}
