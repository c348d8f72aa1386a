package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/internal/diff"
	"floe/transport/http/internal/imported"
	"floe/transport/http/internal/linktarget"
	"floe/transport/http/internal/plan"
	"floe/transport/slice"
)

// The kinds of things that can be pruned.
const (
	kindTopics    = "topics"
	kindLinks     = "links"
	kindGroups    = "groups"
	kindMEIDs     = "meids"
	kindClusters  = "clusters"
	kindPolicies  = "policies"
	kindGrants    = "grants"
	kindRelay     = "relay"
	kindListeners = "listeners"
	kindSlice     = "slice"
)

var pruneKinds = []string{kindTopics, kindLinks, kindMEIDs, kindClusters, kindPolicies, kindGrants, kindGroups, kindRelay, kindListeners,
	kindSlice}

// matchedKinds are the kinds that a pattern of topics can select.
var matchedKinds = []string{kindTopics, kindLinks, kindGroups}

const (
	// maxWarnings limits the warnings about scripts.
	maxWarnings = 100
	// maxBatch is the largest encoded batch in bytes. The rest of a log entry is for the command's metadata.
	maxBatch = fsm.MaxCommand - 1<<10
	// noChange identifies a plan without changes.
	noChange = "none"
)

// applyPlan holds the changes that make the state match some files. A dry run and a real apply build it in the same way, and
// that includes trying the changes on the state machine.
type applyPlan struct {
	req api.ApplyFiles
	// view holds the part of all that permissions may see.
	all, view    *fsm.View
	permissions  *access.Permissions
	requester    *fsm.Requester                     // nil unless the caller may change grants
	grantChecker func() func(access.Grant) []string // see Observer
	discover     func(cluster string, addresses []string) (fsm.Peer, error)
	remote       func(cluster, topic string) (topics.Remote, error)
	linkIdentity func(linktarget.ClusterLink) (topics.Identity, error)
	recreated    map[uint64]*topics.Remote // see recreatedTargets
	connected    func() Subscribed         // see Observer
	imports      imported.Keeper

	peers     map[string]fsm.Peer // the clusters that it registers
	destroyed map[string]bool     // topics
	pruned    map[string]int      // by kind
	moved     []string            // describes the links that get another address
	groups    [][]fsm.Op          // all ops but the routes; each group must be atomic
	routes    *fsm.ChangeRoutes
	// postponed holds the ops of an undo file that a queue group or another policy does not allow in their place.
	postponed []postponedOp
	// routesFirst is set if the routes decide whether a topic can be destroyed. Otherwise they follow their topics.
	routesFirst bool
	isUndo      bool // the ops come from an undo file
	// sliceRefusal is set if the files would remove Slice definitions although they are not pruned.
	sliceRefusal string

	Simulation
	steps []fsm.Op // what is proposed: batches, and the routes
	out   api.Applied
}

func (p *applyPlan) warn(format string, args ...any) {
	if len(p.out.Warnings) < maxWarnings {
		p.out.Warnings = append(p.out.Warnings, fmt.Sprintf(format, args...))
	}
}

// prunes reports whether something that the files do not name is removed, and if so counts it. topic is a topic's
// name, the source of a link, or the topic of a queue group.
func (p *applyPlan) prunes(kind, topic string) bool {
	if !p.inPruneScope(kind, topic) {
		return false
	}
	p.pruned[kind]++
	return true
}

// inPruneScope reports whether the request prunes that kind for that topic.
func (p *applyPlan) inPruneScope(kind, topic string) bool {
	if !p.req.Prune || len(p.req.Only) > 0 && !slices.Contains(p.req.Only, kind) {
		return false
	}
	return len(p.req.Match) == 0 || slices.Contains(matchedKinds, kind) && matchesAny(p.req.Match, topic)
}

func matchesAny(patterns []string, topic string) bool {
	if len(patterns) == 0 {
		return false
	}
	name := subject.Append(nil, topic)
	return slices.ContainsFunc(patterns, func(pattern string) bool { return subject.Matches(pattern, name) })
}

// removesOrReplaces reports whether the described plan does more than add.
func (p *applyPlan) removesOrReplaces() bool {
	isNoAddition := func(c api.Change) bool { return c.Op != "create" && c.Op != "link" && c.Op != "subscribe" }
	replacesLink := func(op fsm.Op) bool {
		l, isLink := op.(fsm.Link)
		return isLink && l.Replace && !p.isUndo // an undo file also adds links that way
	}
	replacesSlice := p.all.Slice != nil && p.all.Slice != p.after.Slice
	return len(p.out.Removed) > 0 || replacesSlice || slices.ContainsFunc(p.out.Changes, isNoAddition) ||
		slices.ContainsFunc(p.batch.Ops, replacesLink)
}

// compare plans the ops for the files.
func (p *applyPlan) compare(d *desired, routeOptions func(*fsm.View) routing.Options) error {
	if d.undo != nil {
		p.isUndo = true
		return p.undo(d.undo)
	}
	first, last, err := p.settings(d)
	if err != nil {
		return err
	}
	ops, err := p.graph(d)
	if err != nil {
		return err
	}
	definitions, err := p.sliceOps(&d.desiredSlice)
	if err != nil {
		return err
	}
	last = append(last, definitions...) // after the removal of any topic with a reserved name
	// Removals come first, so that a script can replace the links of a topic that is at the limit. A queue
	// group goes before its durable policy, and comes after it.
	p.groups = slices.Concat([][]fsm.Op{ops.droppedGroups, first}, slices.Collect(slices.Chunk(ops.removals, 1000)), ops.files,
		[][]fsm.Op{ops.addedGroups, last})
	if len(d.scripts) == 1 {
		p.groups = [][]fsm.Op{slices.Concat(p.groups...)}
	}
	if err := p.planRoutes(d, routeOptions); err != nil {
		return err
	}
	return p.checkEmpty(d.empty)
}

// checkEmpty refuses to prune what a file without commands might have named: its generator has probably failed.
func (p *applyPlan) checkEmpty(empty []*inputFile) error {
	for _, f := range empty {
		var affected []string
		for _, kind := range pruneKinds {
			if p.pruned[kind] > 0 && (kind == kindTopics || kind == kindLinks || !f.emptyGraph) {
				affected = append(affected, kind)
			}
		}
		switch {
		case p.req.AllowEmpty:
		case len(affected) > 0:
			return errorf(api.BadRequest, "%s is empty or has only comments, and pruning would remove %s; "+
				"nothing was changed, --allow-empty permits it", f.name, strings.Join(affected, " and "))
		case f.alone || !f.emptyGraph || p.view.Graph.Len() > 0: // the export of a cluster without topics has such a file
			p.warn("%s is empty or has only comments", f.name)
		}
	}
	return nil
}

// verify tries the ops, and divides them into steps.
func (p *applyPlan) verify(ctx context.Context) error {
	ops := p.withRoutes(slices.Concat(p.groups...))
	err := p.all.Permits(p.permissions, fsm.Batch{Ops: ops})
	if err != nil {
		return err
	}
	extended, err := p.imports.Extend(ctx, p.all, fsm.Batch{Ops: ops})
	if err != nil {
		return err
	}
	for _, text := range p.imports.Warnings() {
		p.warn("%s", text)
	}
	if p.Simulation, err = Simulate(p.all, extended.(fsm.Batch).Ops); err != nil {
		return err
	}
	if p.after.Routes.Loaded.Digest() == p.all.Routes.Loaded.Digest() {
		p.routes = nil
	}
	if p.permissions != nil {
		p.limitUndo()
	}
	batches, err := pack(p.groups)
	p.steps = p.withRoutes(batches)
	return err
}

func (p *applyPlan) withRoutes(ops []fsm.Op) []fsm.Op {
	switch {
	case p.routes == nil:
		return ops
	case p.routesFirst:
		return slices.Insert(ops, 0, fsm.Op(*p.routes))
	}
	return append(ops, *p.routes)
}

// requireUnchangedGraph makes a step that destroys topics fail if the graph has changed since the plan, because an Ice client
// may have subscribed meanwhile. Only the first step can have that condition: it changes the graph itself.
func (p *applyPlan) requireUnchangedGraph() {
	if len(p.destroyed) == 0 || len(p.steps) == 0 {
		return
	}
	if first, isBatch := p.steps[0].(fsm.Batch); isBatch {
		p.steps[0] = fsm.Batch{Ops: slices.Concat([]fsm.Op{fsm.Revert{Seen: p.all.History.Last()}}, first.Ops)}
	}
}

// pack joins groups into batches that each fit in a log entry, and into one if possible.
func pack(groups [][]fsm.Op) ([]fsm.Op, error) {
	all := fsm.Batch{Ops: slices.Concat(groups...)}
	if len(all.Ops) == 0 {
		return nil, nil
	}
	b, err := fsm.Command{Op: all}.Encode()
	if len(b) > maxBatch {
		err = fmt.Errorf("the change is %w", fsm.ErrCommandSize)
	}
	if !errors.Is(err, fsm.ErrCommandSize) || len(groups) == 1 {
		return []fsm.Op{all}, err
	}
	first, err := pack(groups[:len(groups)/2])
	if err != nil {
		return nil, err
	}
	second, err := pack(groups[len(groups)/2:])
	return append(first, second...), err
}

// withoutPart rewords the refusal of a batch that a node has planned. The position of the op means nothing to the
// caller, who also cannot force a destroy.
func withoutPart(err error) error {
	refused, ok := errors.AsType[*fsm.Refusal](err)
	if !ok {
		return err
	}
	plain := *refused
	plain.Part, plain.Detail = 0, strings.Replace(plain.Detail, "or force it", "or keep the topic", 1)
	if plain.Kind == fsm.ErrCluster && plain.Detail == "" {
		plain.Detail = "choose another name; if that is its successor, first run floe clusters add with --replace"
	}
	return &plain
}

func (p *applyPlan) transition() plan.Transition {
	return plan.Transition{Before: p.all, After: p.after, Viewer: p.permissions, Now: time.Now().UnixNano()}
}

// describe completes the diff, and checks it against the one that the caller has reviewed.
//
// A plan's id has one part for the routes and one for the rest. A part that is done is no longer compared, so the same
// id still holds after an interruption between the two.
func (p *applyPlan) describe(ctx context.Context) error {
	out := &p.out
	if slices.ContainsFunc(p.batch.Ops, isSetting) {
		was, is := settingLines(p.all), settingLines(p.after)
		out.Removed, out.Added = linesNotIn(is, was), linesNotIn(was, is)
	}
	definitions := slice.Compare(p.all.Slice, p.after.Slice)
	out.BreaksSlice = definitions.Breaks
	removed, added, warnings := SliceLines(definitions)
	out.Removed = append(out.Removed, removed...)
	out.Added = append(out.Added, added...)
	out.Warnings = append(out.Warnings, warnings...)
	for _, op := range p.batch.Ops {
		if o, ok := op.(fsm.ChangeAccess); ok {
			p.warnAboutGrants(o)
		}
	}
	if len(p.req.Only)+len(p.req.Match) > 0 && p.after.Routes.Loaded.Table.Digest() != p.all.Routes.Loaded.Table.Digest() {
		p.warn("--only and --match do not limit route files: a full table (newrt) replaces all loaded routes")
	}
	needsID := p.req.Check || p.req.IfPlan != ""
	var parts []string
	if needsID && len(out.Changes)+len(out.Removed)+len(out.Added) > 0 {
		receivers := p.transition().Losses(ctx) // without counts, which keep changing
		values := []any{p.all.ClusterID, out.Changes, out.Removed, out.Added, receivers}
		if len(out.Cleared) > 0 { // a topic that is created later may match a removed policy too
			values = append(values, out.Cleared)
		}
		if p.all.Slice != p.after.Slice { // the lines do not show the texts
			values = append(values, p.all.Slice, p.after.Slice)
		}
		parts = append(parts, fingerprint(values...))
	}
	if p.routes != nil {
		routes := diff.Routes(p.before, p.after)
		parts = append(parts, routes.Plan())
		out.Removed = append(out.Removed, routes.Removed...)
		out.Added = append(out.Added, routes.Added...)
	}
	if !needsID {
		return nil
	}
	out.Plan = cmp.Or(strings.Join(parts, "-"), noChange)
	if p.req.IfPlan != "" && len(linesNotIn(strings.Split(p.req.IfPlan, "-"), parts)) > 0 {
		return errorf(api.Changed, "the changes are not those of plan %.40s; nothing was changed, review the diff again", p.req.IfPlan)
	}
	return nil
}

func fingerprint(values ...any) string {
	hash := sha256.New()
	_ = json.NewEncoder(hash).Encode(values) // cannot fail: they are strings and API types
	return fmt.Sprintf("%.8x", hash.Sum(nil))
}

// linesNotIn returns the lines that other lacks.
func linesNotIn(other, lines []string) []string {
	has := make(map[string]bool, len(other))
	for _, line := range other {
		has[line] = true
	}
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return has[line] })
}
