package apply

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/slice"
)

// An undo file has the line undoMagic followed by the cluster id, then one encoded command per line in base64, and then
// the line undoEnd. It holds ops and not a script, because scripts express neither removals nor subscriptions.
//
// One more line has undoLeft followed by undoFile.left, as JSON in base64. Files from before cluster version 7 lack it.
const (
	undoLeft  = "left "
	undoMagic = "floe-undo 1 "
	undoEnd   = "end"
)

// UndoNeeded takes the place of a change whose undo file the client has not saved yet. The client saves File, and
// repeats its request with Receipt. Its first request has the receipt "ask", or "" if it saves no undo files.
type UndoNeeded struct {
	File    []byte
	Receipt string // the index of the state, and the hash of the file
}

func (*UndoNeeded) Error() string { return "the client must first save an undo file" }

// OfferUndo is like [Simulation.OfferUndo] for an op that has not been tried on the complete state v.
func OfferUndo(v *fsm.View, op fsm.Op, receipt string, p *access.Permissions) error {
	if hasCurrentUndo(receipt, v) {
		return nil
	}
	if load, ok := op.(fsm.ChangeRoutes); ok {
		return offerLoadUndo(v, load, receipt, p)
	}
	s, err := Simulate(v, []fsm.Op{op})
	if err != nil {
		return nil // the proposal gets the same refusal, and an audit line
	}
	return s.OfferUndo(receipt, p)
}

// hasCurrentUndo reports whether a receipt names a state, and nothing has changed since.
func hasCurrentUndo(receipt string, v *fsm.View) bool {
	text, _, _ := strings.Cut(receipt, "-")
	index, err := strconv.ParseUint(text, 10, 63)
	changes, complete := v.History.After(index)
	return err == nil && complete && len(changes) == 0
}

// Simulation is the result of trying ops on the complete state.
type Simulation struct {
	batch         fsm.Batch
	before, after *fsm.View
	// revertible is true if the history would hold all that a revert needs.
	revertible bool
}

// Simulate tries ops as one batch, and changes nothing. The error is their refusal.
func Simulate(v *fsm.View, ops []fsm.Op) (Simulation, error) {
	s := Simulation{batch: fsm.Batch{Ops: ops}, before: v}
	after, change, err := v.Simulate(s.batch)
	if err != nil {
		return s, withoutPart(err)
	}
	if err := slice.CheckKeys(v, after); err != nil {
		return s, err
	}
	s.after, s.revertible = after, !change.Cut && !slices.ContainsFunc(ops, isSetting)
	return s, nil
}

// After returns the state that the ops would leave.
func (s Simulation) After() *fsm.View { return s.after }

func isSetting(op fsm.Op) bool {
	switch op.(type) {
	case fsm.SetCluster, fsm.DropCluster, fsm.SetPolicy, fsm.DropPolicy, fsm.ChangeAccess, fsm.SetRelay, fsm.ChangeListeners:
		return true
	}
	return false
}

// undoOps returns the content of the undo file for a caller with the permissions p, or nil if none is needed.
func (s Simulation) undoOps(p *access.Permissions) []fsm.Op {
	if s.revertible || !slices.ContainsFunc(s.batch.Ops, mayReplace) {
		return nil
	}
	if ops := s.inverse(p); slices.ContainsFunc(ops, restores) {
		return ops
	}
	return nil
}

// mayReplace reports whether an op can do more than add a topic, a link or a queue group.
func mayReplace(op fsm.Op) bool {
	switch o := op.(type) {
	case fsm.CreateTopic, fsm.AddGroup:
		return false
	case fsm.Link:
		return o.Replace
	}
	return true
}

// inverse returns those ops that take the change back which a caller with the permissions p may apply.
func (s Simulation) inverse(p *access.Permissions) []fsm.Op {
	denied := func(op fsm.Op) bool { return checkUndo(s.before, p, op) != nil }
	return slices.DeleteFunc(s.before.Inverse(s.batch, s.after), denied)
}

// OfferUndo returns an [*UndoNeeded] if a caller with the permissions p should save an undo file before the change.
func (s Simulation) OfferUndo(receipt string, p *access.Permissions) error {
	if receipt == "" || hasCurrentUndo(receipt, s.before) {
		return nil
	}
	ops := s.undoOps(p)
	if ops == nil {
		return nil
	}
	file, err := encodeUndo(s.after, ops)
	if err != nil {
		return err
	}
	return offerFile(s.before, file, receipt)
}

// offerFile returns an [*UndoNeeded] for a change of v, unless the receipt is that of the same file.
func offerFile(v *fsm.View, file []byte, receipt string) error {
	hash := fmt.Sprintf("-%.16x", sha256.Sum256(file))
	if strings.HasSuffix(receipt, hash) {
		return nil
	}
	return &UndoNeeded{file, fmt.Sprint(v.Index, hash)}
}

// restores reports whether an op of an undo brings something back. If none does, the change only adds.
func restores(op fsm.Op) bool {
	switch o := op.(type) {
	case fsm.DestroyTopic, fsm.Unlink, fsm.DropCluster, fsm.DropPolicy, fsm.DropGroup, fsm.DropSlice:
		return false
	case fsm.ChangeAccess:
		return len(o.Set) > 0 || o.Default != ""
	case fsm.ChangeListeners:
		return len(o.Add) > 0
	case fsm.ChangeRoutes:
		return slices.ContainsFunc(o.Blocks, func(b fsm.RouteBlock) bool {
			return slices.ContainsFunc(b.Records, func(r fsm.RouteRecord) bool {
				return r.Verb == routing.Route || r.Verb == routing.Assign
			})
		})
	}
	return true
}

// checkUndo returns a denial unless the undo file of a caller with the permissions p may hold op. A subscription names
// its owner, so a caller with a grant could use it to act as another.
func checkUndo(v *fsm.View, p *access.Permissions, op fsm.Op) error {
	if p != nil && op.Kind() == fsm.KindSubscribe {
		return p.Deny(access.Administer, "restoring subscriptions")
	}
	return v.Permits(p, op)
}

// encodeUndo returns the undo file of the change that leads to after.
func encodeUndo(after *fsm.View, ops []fsm.Op) ([]byte, error) {
	values := itemValues(after, ops)
	values[leftRoutes] = routeChecksums(after.Routes.Loaded, ops)
	return encodeUndoFile(after, ops, values)
}

// encodeUndoFile returns an undo file for the cluster of v. values become undoFile.left.
func encodeUndoFile(v *fsm.View, ops []fsm.Op, values map[string]string) ([]byte, error) {
	var commands []fsm.Op
	for _, op := range ops {
		routes, ok := op.(fsm.ChangeRoutes)
		if !ok {
			commands = append(commands, op)
			continue
		}
		for _, part := range fsm.RouteParts(routes.Blocks) {
			commands = append(commands, fsm.StageRoutes{Blocks: part}) // which is compressed
		}
	}
	file := bytes.NewBufferString(undoMagic + v.ClusterID + "\n")
	for _, op := range commands {
		b, err := fsm.Command{Op: op}.EncodeFor(fsm.ProgramVersion)
		if err != nil {
			return nil, err
		}
		file.Write(append(base64.StdEncoding.AppendEncode(file.AvailableBuffer(), b), '\n'))
	}
	left, _ := json.Marshal(values) // cannot fail for strings
	file.WriteString(undoLeft + base64.StdEncoding.EncodeToString(left) + "\n")
	file.WriteString(undoEnd + "\n")
	const restOfRequest = 1 << 20
	if file.Len()+len(commands)+restOfRequest > MaxRequest { // JSON takes two bytes for a line end
		return nil, errorf(api.TooLarge, "this change is too large to be undone; nothing was changed, make it in parts")
	}
	return file.Bytes(), nil
}

// undoFile is a parsed undo file.
type undoFile struct {
	cluster string
	ops     []fsm.Op // without the routes
	routes  []fsm.RouteBlock
	// left has the value in which the change left each [undoItem]. It is nil for a file of an older cluster.
	left map[string]string
}

func parseUndo(text string) (*undoFile, error) {
	head, body, _ := strings.Cut(text, "\n")
	body, complete := strings.CutSuffix(strings.TrimSpace(body), "\n"+undoEnd)
	if !complete {
		return nil, errorf(api.BadRequest, "the undo file is incomplete")
	}
	u, line := &undoFile{cluster: strings.TrimSpace(strings.TrimPrefix(head, undoMagic))}, 1
	for encoded := range strings.Lines(body) {
		line++
		var c fsm.Command
		encoded, isLeft := strings.CutPrefix(encoded, undoLeft)
		b, err := base64.StdEncoding.DecodeString(encoded)
		switch {
		case err != nil:
		case isLeft:
			err = json.Unmarshal(b, &u.left)
		default:
			c, err = fsm.DecodeCommand(b)
		}
		if err != nil {
			return nil, lineError(line, "the undo file is damaged: "+err.Error())
		}
		if isLeft {
			continue
		}
		switch o := c.Op.(type) {
		case fsm.StageRoutes:
			u.routes = append(u.routes, o.Blocks...)
			continue
		case fsm.CreateTopic, fsm.DestroyTopic, fsm.Link, fsm.Unlink, fsm.Subscribe, fsm.AddGroup, fsm.SetGroup, fsm.DropGroup:
		case fsm.SetSlice, fsm.DropSlice:
		default:
			if !isSetting(o) {
				return nil, lineError(line, "an undo file cannot hold this kind of change")
			}
		}
		u.ops = append(u.ops, c.Op)
	}
	return u, nil
}
