package icebox

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/wake"
	"floe/cmd/node/internal/icebox/iceimport"
	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/icestorm"
)

// These prefixes mark the last and the earlier parts of an import, in the From field of the change history.
const (
	lastImportPart  = "import of "
	earlyImportPart = "partial import of "
)

// needsImport reports whether the cluster has had neither a topic nor a restore, or a multi-part import was interrupted.
func needsImport(v *fsm.View) bool {
	changes, _ := v.History.After(v.History.Floor())
	for _, c := range slices.Backward(changes) {
		if c.Kind == fsm.KindCommitRestore {
			return false
		}
		if early := strings.HasPrefix(c.From, earlyImportPart); early || strings.HasPrefix(c.From, lastImportPart) {
			return early
		}
	}
	return v.Graph.Serial() == 0 && v.FromBackup == ""
}

// databaseMethod is the peer call that returns a databaseReport.
var databaseMethod = peercall.Method[peercall.None, databaseReport]{Name: "icestorm.database", Timeout: time.Second}

// comparedMarker is a file in the data directory, written when the replicas had nothing to import. It holds the digest
// of this node's database at that time. Without it, every start would need all nodes until a topic is created.
const comparedMarker = "ice-compared"

// databaseReport describes the IceStorm that a node replaces.
type databaseReport struct {
	Summary  iceimport.Summary  `json:"summary"`
	Location iceimport.Location `json:"location"`
	// Predecessors take the place of the database, which the node then does not read.
	Predecessors []predecessor `json:"predecessors,omitempty"`
	// Superseded, unless empty, says why the database must not be imported.
	Superseded string `json:"superseded,omitempty"`
}

// importer imports IceStorm's database into a new cluster. Every node compares the reports of all nodes, and so comes
// to the same conclusion. The node with the latest database imports it, and the others wait for that. The state of a
// predecessor takes precedence over the databases.
type importer struct {
	server.Parts
	launch       *Launch
	source       *iceimport.Source // nil if the node replaces no database
	confirmed    chan struct{}     // closed when the node has a record of the database
	predecessors []predecessor
	// read returns this node's database, or nil if it has none. It reads only once.
	read func() (*icestorm.Contents, error)
}

// attach makes a node report its database. One without an Ice configuration does so too, because it may join replicas.
func (i *importer) attach(ctx context.Context, l *Launch, node server.Parts) {
	i.Parts, i.launch, i.source, i.confirmed = node, l, l.source(), make(chan struct{})
	for n := range i.predecessors {
		i.predecessors[n].Node = i.Cluster.ID()
	}
	i.read = sync.OnceValues(func() (*icestorm.Contents, error) {
		if i.source == nil || len(i.predecessors) > 0 {
			return nil, nil
		}
		return i.source.Read(ctx)
	})
	databaseMethod.Handle(i.Cluster, func(context.Context, string, peercall.None) (databaseReport, error) {
		return i.ownReport()
	})
}

func (i *importer) ownReport() (r databaseReport, err error) {
	contents, err := i.read()
	if i.source != nil {
		r.Location = i.source.Location
		r.Predecessors = i.predecessors
		if err := i.launch.checkNotSuperseded(); err != nil {
			r.Superseded = err.Error()
		}
	}
	r.Summary = iceimport.Summarize(i.Cluster.ID(), contents)
	return r, err
}

func (i *importer) isPending() bool { return i.source != nil && needsImport(i.Cluster.View()) }

// run returns once the cluster has what it needs from IceStorm, or an error if its state contradicts the database.
// It runs before clients are served, so that none of them finds a topic missing.
func (i *importer) run(ctx context.Context) error {
	dir := i.launch.Config.DataDir
	if i.source == nil {
		return nil
	}
	if needsImport(i.Cluster.View()) {
		if err := i.importLatest(ctx); err != nil {
			return fmt.Errorf("import IceStorm's database: %w", err)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	if err := i.retirePredecessors(ctx); err != nil {
		return err
	}
	if err := i.source.Confirm(ctx, dir, i.Instance(), !needsImport(i.Cluster.View())); err != nil {
		return err
	}
	if !needsImport(i.Cluster.View()) {
		i.supersede()
	}
	close(i.confirmed)
	return nil
}

// retireDatabase waits for the cluster's first topic, and then records that no database can be imported any more. It keeps
// other programs from reading the outdated one until ctx ends.
func (i *importer) retireDatabase(ctx context.Context) {
	if !wake.On(ctx, i.confirmed) {
		return
	}
	for changed := i.Cluster.Changed(); needsImport(i.Cluster.View()); changed = i.Cluster.Changed() {
		if !wake.On(ctx, changed) {
			return
		}
	}
	if err := iceimport.MarkUsed(i.launch.Config.DataDir); err != nil {
		i.Log.Warn("floe config check may not notice a change of IceStorm's database", "error", err)
	}
	i.supersede()
	if err := i.source.Seal(ctx); err != nil {
		i.Log.Warn("icestormdb can still export the state from before the migration; back up with floe backup", "error", err)
	}
}

func (i *importer) supersede() {
	if err := i.source.Supersede(i.launch.Config.DataDir); err != nil {
		i.Log.Warn("cannot mark IceStorm's database as superseded; move data.mdb away, or a node with a new data "+
			"directory may import it again", "error", err)
	}
}

func (i *importer) importLatest(ctx context.Context) error {
	// The record comes first, so that no crash leaves an import without one.
	if len(i.predecessors) == 0 {
		if err := i.source.Remember(i.launch.Config.DataDir, i.read); err != nil {
			return err
		}
	}
	own, err := i.ownReport()
	if err != nil {
		return err
	}
	marker := filepath.Join(i.launch.Config.DataDir, comparedMarker)
	digest, err := os.ReadFile(marker)
	compared := err == nil && string(digest) == own.Summary.Digest
	nothingToImport := own.Summary.Topics == 0 && (i.launch.service.Replica == nil || i.launch.olderData)
	if len(i.predecessors) == 0 && (compared || nothingToImport) {
		return nil
	}
	for waiting, since := "", time.Now(); needsImport(i.Cluster.View()); {
		reports, location, reason := i.collect(ctx, own)
		if reason == "" {
			from, err := chooseOrigin(reports)
			latest, all := from.database, summaries(reports)
			switch {
			case err != nil:
				// The other nodes need this one's report to say why they stop.
				wake.After(ctx, 4*comparePeriod)
				return err
			case from.predecessor != nil && from.predecessor.Node == own.Summary.Name:
				return i.inherit(ctx, from.predecessor)
			case from.predecessor != nil:
				reason = "the cluster takes over the state in " + from.predecessor.String()
			case latest.Topics == 0:
				return atomicfile.Write(marker, []byte(own.Summary.Digest))
			case latest.Name == own.Summary.Name:
				return i.importOwn(ctx, all, location)
			default:
				reason = "node " + latest.Name + " imports the latest database: " + iceimport.Describe(all)
			}
		}
		if reason != waiting && time.Since(since) > 4*comparePeriod {
			i.Log.Warn("waiting for the import of IceStorm's database", "why", reason)
			waiting = reason
		}
		if !wake.After(ctx, comparePeriod) {
			break
		}
	}
	return nil
}

// comparePeriod is how often a node that waits for the import asks for the reports.
const comparePeriod = 250 * time.Millisecond

// collect returns the reports of all nodes in the order of their names, and the location of the service. If it cannot
// do so yet, it returns the reason.
func (i *importer) collect(ctx context.Context, own databaseReport) (
	all []databaseReport, l iceimport.Location, reason string) {
	if reason := i.whyNotCompare(ctx); reason != "" {
		return nil, l, reason
	}
	reports, failed := databaseMethod.Gather(ctx, i.Cluster, i.Others(), peercall.None{})
	if ids := slices.Sorted(maps.Keys(failed)); len(ids) > 0 {
		return nil, l, fmt.Sprintf("node %s may have a later database, and does not report it: %v", ids[0], failed[ids[0]])
	}
	// A report from after the import can name the importing replica's directory as a newer state.
	if reason := i.whyNotCompare(ctx); reason != "" {
		return nil, l, reason
	}
	reports[i.Cluster.ID()] = own
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		all = append(all, reports[id])
		l.Add(reports[id].Location)
	}
	return all, l, ""
}

// whyNotCompare returns "" if a current view has all members, and no import has been made meanwhile.
func (i *importer) whyNotCompare(ctx context.Context) string {
	v, err := i.Cluster.Read(ctx)
	if err != nil {
		return err.Error()
	}
	if v.ExpectedVoters > 0 || !needsImport(v) {
		return "the cluster is bootstrapping"
	}
	return ""
}

func (i *importer) importOwn(ctx context.Context, all []iceimport.Summary, location iceimport.Location) error {
	contents, _ := i.read() // it has succeeded before
	planned, err := iceimport.Plan(ctx, contents, location, iceimport.Adapter{})
	if err != nil {
		return fmt.Errorf("%w; %s", err, iceimport.PropertyRemedy)
	}
	if digest := iceimport.Summarize("", contents).Digest; slices.ContainsFunc(all, func(s iceimport.Summary) bool {
		return s.Digest != digest
	}) {
		i.Log.Warn("the replicas' databases differ; importing only this node's, the latest",
			"databases", iceimport.Describe(all))
	}
	planned.Log(i.Log)
	for _, what := range i.launch.undeliverable(ctx, &planned.Request) {
		i.Log.Warn("cannot deliver with this configuration", "to", what)
	}
	return i.proposeImport(ctx, &planned.Request)
}

func (i *importer) proposeImport(ctx context.Context, db *api.ImportIceStorm) error {
	for ctx.Err() == nil {
		v := i.Cluster.View()
		parts, err := http.PlanImport(v, db)
		if err != nil {
			return err
		}
		if len(parts) == 0 {
			i.Log.Info("imported IceStorm's database",
				"topics", len(db.Topics), "subscribers_and_links", len(db.Receivers))
			return nil
		}
		from := lastImportPart
		if len(parts) > 1 {
			from = earlyImportPart
		}
		_, err = i.Propose(fsm.WithAutomatic(ctx), parts[0], from+i.launch.service.Database)
		if errors.As(err, new(*fsm.Refusal)) {
			if now, readErr := i.Cluster.Read(ctx); readErr == nil && now.Graph.Serial() == v.Graph.Serial() {
				return err
			}
		} else if err != nil {
			i.Log.Warn("cannot import IceStorm's database yet", "error", err)
			wake.After(ctx, time.Second)
		}
	}
	return nil
}
