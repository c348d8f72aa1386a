package apply

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/topics/access"
)

// leftRoutes is the entry of undoFile.left that has a checksum for each of the file's routeItems, in base64.
const leftRoutes = "routes"

// routeItem is a MEID, or else the routes of one key.
type routeItem struct {
	key  routing.Key
	meid string
}

func keyItem(r fsm.RouteRecord) routeItem {
	return routeItem{key: routing.Key{MType: r.MType, SubID: r.SubID}}
}

// routeItems yields what the blocks of an undo change. They remove each key before they restore it.
func routeItems(blocks []fsm.RouteBlock) iter.Seq[routeItem] {
	return func(yield func(routeItem) bool) {
		for _, b := range blocks {
			for _, r := range b.Records {
				if r.Verb == routing.Unroute && !yield(keyItem(r)) {
					return
				}
				for _, meid := range r.MEIDs {
					if !yield(routeItem{meid: meid}) {
						return
					}
				}
			}
		}
	}
}

func (i routeItem) checksumIn(s routing.State) (sum uint32) {
	if i.meid != "" {
		owner, _ := s.MEIDs.Owner(i.meid)
		return crc32.ChecksumIEEE([]byte(owner))
	}
	for _, e := range s.Table.Entries(i.key) {
		sum = crc32.Update(sum, crc32.IEEETable, []byte(e.String()))
	}
	return sum
}

// routeChecksums returns the value for leftRoutes.
func routeChecksums(after routing.State, ops []fsm.Op) string {
	var sums []byte
	for _, op := range ops {
		routes, _ := op.(fsm.ChangeRoutes)
		for item := range routeItems(routes.Blocks) {
			sums = binary.BigEndian.AppendUint32(sums, item.checksumIn(after))
		}
	}
	return base64.StdEncoding.EncodeToString(sums)
}

// offerLoadUndo implements [OfferUndo] for a change of routes or MEIDs, without a simulation.
func offerLoadUndo(v *fsm.View, load fsm.ChangeRoutes, receipt string, p *access.Permissions) error {
	if receipt == "" || v.Routes.LoadedAt == 0 { // a first load replaces nothing
		return nil
	}
	inverse, err := v.InverseLoad(load)
	if err != nil {
		return nil // the proposal gets the same refusal, and an audit line
	}
	undo := fsm.ChangeRoutes{Blocks: inverse.Blocks}
	revertible := !inverse.Cut
	if revertible || !restores(undo) || checkUndo(v, p, undo) != nil {
		return nil
	}
	var text []byte
	sums := make([]byte, 0, crc32.Size*len(inverse.Left))
	for _, left := range inverse.Left {
		text = append(text[:0], left...)
		sums = binary.BigEndian.AppendUint32(sums, crc32.ChecksumIEEE(text))
	}
	file, err := encodeUndoFile(v, []fsm.Op{undo}, map[string]string{leftRoutes: base64.StdEncoding.EncodeToString(sums)})
	if err != nil {
		return err
	}
	return offerFile(v, file, receipt)
}

// sparingLaterRoutes returns the routes of an undo file, without the items that have changed again.
func (p *applyPlan) sparingLaterRoutes(u *undoFile) (blocks []fsm.RouteBlock) {
	now, changed := p.all.Routes.Loaded, map[routeItem]bool{}
	sums, _ := base64.StdEncoding.DecodeString(u.left[leftRoutes]) // the file of an older cluster has none
	if len(sums) == 0 {
		return u.routes
	}
	undone, _, err := now.Apply(fsm.RouteUpdate(u.routes))
	for item := range routeItems(u.routes) {
		if err != nil || len(sums) < crc32.Size {
			return u.routes
		}
		if sum := item.checksumIn(now); sum != binary.BigEndian.Uint32(sums) && sum != item.checksumIn(undone) {
			changed[item] = true
		}
		sums = sums[crc32.Size:]
	}
	if len(changed) == 0 {
		return u.routes
	}
	p.warn("not undone: %d of the routes and MEIDs have changed again", len(changed))
	for _, b := range u.routes {
		rest := fsm.RouteBlock{Kind: b.Kind}
		for _, r := range b.Records {
			keepsKey := len(r.MEIDs) == 0 && !changed[keyItem(r)]
			r.MEIDs = slices.DeleteFunc(slices.Clone(r.MEIDs), func(meid string) bool { return changed[routeItem{meid: meid}] })
			if keepsKey || len(r.MEIDs) > 0 {
				rest.Records = append(rest.Records, r)
			}
		}
		if len(rest.Records) > 0 {
			blocks = append(blocks, rest)
		}
	}
	return blocks
}
