package filesync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/routing/derive"
)

const platformFile = "nbi-config"

// Platform applies the rtmgr configuration that a node read at its start.
type Platform struct {
	Path     string // empty if there is no file
	Modified time.Time
	Config   derive.Config
	Cluster  Cluster
	Log      hclog.Logger

	compared atomic.Bool
}

// Apply returns once the file is applied, refused or found to be outdated, or ctx is done.
func (p *Platform) Apply(ctx context.Context) {
	poll(ctx, func(ctx context.Context) bool { return p.Path == "" || p.step(ctx) })
}

func (p *Platform) step(ctx context.Context) (done bool) {
	v, err := p.Cluster.Read(ctx)
	if err != nil {
		return false
	}
	content, _ := json.Marshal(p.Config) // cannot fail: only strings and numbers
	now := fsm.FileCopy{Node: p.Cluster.ID(), Sum: checksum(content), Modified: p.Modified.UnixNano()}
	history := v.File(platformFile)
	// A node's first file is not an edit, because it may be older than an imported configuration.
	_, readBefore := history.Copy(now.Node)
	apply := v.Routes.Facts.Config().Empty() || readBefore && isEdit(history, now)
	if apply {
		op := fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetConfig, Config: &p.Config}}}
		_, err := p.Cluster.Propose(ctx, op, platformFile)
		if errors.Is(err, fsm.ErrRoutes) {
			p.Log.Warn("--nbi-config was refused", "error", err)
			p.compared.Store(true)
			return true
		}
		if err != nil {
			return false
		}
	}
	inForce := apply || p.Config.Same(v.Routes.Facts.Config())
	if record(ctx, p.Cluster, history, now, inForce) != nil {
		return false
	}
	p.compared.Store(true)
	if inForce {
		p.Log.Info("routes are derived by what --nbi-config says", "file", p.Path)
	} else {
		p.Log.Warn("--nbi-config differs from the configuration in force and is not applied", "file", p.Path)
	}
	return true
}

// Problems reports a file that differs from the configuration in force, or lacks routes.
func (p *Platform) Problems() []string {
	if len(p.Config.Components) > 0 && len(p.Config.Routes) == 0 {
		return []string{fmt.Sprintf("--nbi-config %s has PlatformComponents but no PlatformRoutes: check the spelling", p.Path)}
	}
	if !p.compared.Load() || p.Config.Same(p.Cluster.View().Routes.Facts.Config()) {
		return nil
	}
	return []string{fmt.Sprintf("--nbi-config %s differs from the configuration in force: restart this node with the current file, or apply this one with floe import rtmgr FILE", p.Path)}
}
