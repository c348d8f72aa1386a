package apply

import (
	"context"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/slice"
)

// ShowSlice returns the definitions of v.
func ShowSlice(v *fsm.View) api.Slice {
	out := api.Slice{Files: SliceFiles(v.Slice, ""), Interfaces: []string{}, Operations: slice.Operations(v.Slice)}
	if v.Slice != nil {
		out.Interfaces = append(out.Interfaces, v.Slice.Interfaces...)
	}
	return out
}

// LoadSlice replaces the Slice definitions, or only reports the changes if req.Check is set. The handler must have checked
// the caller's role, and that it has no grant. For receipt, see [UndoNeeded].
func (e Engine) LoadSlice(ctx context.Context, req api.LoadSlice, receipt string) (api.SliceChanged, error) {
	next, err := prepareSlice(req.Files, req.Interfaces)
	if err != nil {
		return api.SliceChanged{}, err
	}
	return e.changeSlice(ctx, next, req.Check, req.IfPlan, receipt)
}

// RemoveSlice is like [Engine.LoadSlice], and removes the definitions.
func (e Engine) RemoveSlice(ctx context.Context, req api.RemoveSlice, receipt string) (api.SliceChanged, error) {
	return e.changeSlice(ctx, nil, req.Check, req.IfPlan, receipt)
}

func (e Engine) changeSlice(ctx context.Context, next *fsm.Slice, check bool, ifPlan, receipt string) (api.SliceChanged, error) {
	v, _, err := e.State.Read(ctx)
	if err != nil {
		return api.SliceChanged{}, err
	}
	out := api.SliceChanged{Added: []string{}, Changed: []string{}, Removed: []string{}, Applied: !check, Index: v.Index, Plan: noChange}
	if next.Equal(v.Slice) {
		return out, nil
	}

	tried, err := Simulate(v, []fsm.Op{next.Op()})
	if err != nil {
		return api.SliceChanged{}, err
	}
	out.Plan = fingerprint(v.ClusterID, v.Slice, next)
	if ifPlan != "" && ifPlan != out.Plan {
		return api.SliceChanged{}, errorf(api.Changed,
			"the Slice definitions differ from those of plan %.40s; nothing was changed, review the diff again", ifPlan)
	}

	d := slice.Compare(v.Slice, next)
	out.Added = append(out.Added, d.Added...)
	out.Changed = append(out.Changed, d.Changed...)
	out.Removed = append(out.Removed, d.Removed...)
	out.Breaks = d.Breaks
	out.Warnings = sliceWarnings(d)
	if check {
		return out, nil
	}

	if err := tried.OfferUndo(receipt, nil); err != nil {
		return api.SliceChanged{}, err
	}
	result, err := e.State.Propose(ctx, next.Op())
	if err != nil {
		return api.SliceChanged{}, err
	}
	out.Index = result.Index
	if receipt != "" && tried.revertible && v.Slice != nil {
		file, _ := encodeUndo(tried.after, tried.inverse(nil)) // on an error, the revert remains
		out.Undo = string(file)
	}
	return out, nil
}
