package derive

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"slices"

	"floe/routing"
)

// changeE2T applies a PutE2T or DropE2T change.
func (f *Facts) changeE2T(c *Change) (*Facts, error) {
	if err := routing.CheckOwner(c.E2T); err != nil {
		return nil, err
	}
	i, found := slices.BinarySearch(f.e2ts, c.E2T)
	next := *f
	var err error
	if c.Kind == PutE2T {
		if !found {
			next.e2ts = slices.Insert(slices.Clip(f.e2ts), i, c.E2T)
		}
		err = next.assign(c.E2T, c.RANs)
	} else {
		if found {
			next.e2ts = slices.Delete(slices.Clone(f.e2ts), i, i+1)
		}
		err = next.release(next.ransOf(c.E2T))
	}
	switch {
	case err != nil:
		return nil, err
	case len(next.e2ts) != len(f.e2ts):
		return next.deriveRules(f)
	case next.state == f.state:
		return nil, nil
	}
	return &next, nil
}

// associate applies an Associate or Dissociate change. These affect only MEIDs, not routes.
func (f *Facts) associate(c *Change) (*Facts, error) {
	if err := routing.CheckOwner(c.E2T); err != nil {
		return nil, err
	}
	next := *f
	var err error
	if c.Kind == Associate {
		err = next.assign(c.E2T, c.RANs)
	} else {
		err = next.dissociate(c.E2T, c.RANs)
	}
	if err != nil {
		return nil, err
	}
	if next.state == f.state {
		return nil, nil
	}
	return &next, nil
}

// dissociate removes rans from an E2T, or all of its RANs if rans is empty. It skips RANs that have moved to another
// E2T.
func (f *Facts) dissociate(e2t string, rans []string) error {
	if len(rans) == 0 {
		return f.release(f.ransOf(e2t))
	}
	var its []string
	for _, ran := range rans {
		if err := routing.CheckMEID(ran); err != nil {
			return err
		}
		if owner, _ := f.state.MEIDs.Owner(ran); owner == e2t {
			its = append(its, ran)
		}
	}
	return f.release(its)
}

// setE2Ts replaces all E2Ts and RAN assignments. If two E2Ts list the same RAN, the later one wins.
func (f *Facts) setE2Ts(c *Change) (*Facts, error) {
	if c.Base != "" && c.Base != f.Mark(SetE2Ts) {
		return nil, ErrMoved
	}
	next := *f
	next.e2ts = nil
	owner := map[string]string{}
	for i, t := range append(slices.Clip(c.E2Ts), c.Owners...) {
		if err := routing.CheckOwner(t.Address); err != nil {
			return nil, err
		}
		if i < len(c.E2Ts) {
			next.e2ts = append(next.e2ts, t.Address)
		}
		for _, ran := range t.RANs {
			owner[ran] = t.Address
		}
	}
	next.e2ts = sorted(next.e2ts)
	if err := next.setOwners(owner); err != nil {
		return nil, err
	}
	switch {
	case !slices.Equal(next.e2ts, f.e2ts):
		return next.deriveRules(f)
	case next.state == f.state:
		return nil, nil
	}
	return &next, nil
}

// setOwners replaces all RAN assignments with owner, which maps RANs to E2T addresses.
func (f *Facts) setOwners(owner map[string]string) error {
	var gone []string
	for ran := range f.state.MEIDs.All() {
		if _, ok := owner[ran]; !ok {
			gone = append(gone, ran)
		}
	}
	lists := map[string][]string{}
	for ran, e2t := range owner {
		if now, ok := f.state.MEIDs.Owner(ran); !ok || now != e2t {
			lists[e2t] = append(lists[e2t], ran)
		}
	}
	slices.Sort(gone)
	if err := f.release(gone); err != nil {
		return err
	}
	for _, e2t := range keysOf(lists) {
		slices.Sort(lists[e2t])
		if err := f.assign(e2t, lists[e2t]); err != nil {
			return err
		}
	}
	return nil
}

func (f *Facts) assign(e2t string, rans []string) error {
	if len(rans) == 0 {
		return nil
	}
	return f.edit(&routing.Record{Verb: routing.Assign, Owner: e2t, MEIDs: rans})
}

func (f *Facts) release(rans []string) error {
	if len(rans) == 0 {
		return nil
	}
	return f.edit(&routing.Record{Verb: routing.Release, MEIDs: rans})
}

func (f *Facts) edit(r *routing.Record) error {
	e := f.state.Edit()
	if err := e.Add(r); err != nil {
		return err
	}
	f.commit(e)
	return nil
}

// ransOf returns the sorted RANs of an E2T. It scans all RANs.
func (f *Facts) ransOf(e2t string) []string {
	var rans []string
	for ran, owner := range f.state.MEIDs.All() {
		if owner == e2t {
			rans = append(rans, ran)
		}
	}
	slices.Sort(rans)
	return rans
}

// E2Ts returns the known E2Ts sorted by address, each with its sorted RANs. It scans all RANs once.
func (f *Facts) E2Ts() []E2T {
	f = f.orEmpty()
	owned := map[string][]string{}
	for ran, owner := range f.state.MEIDs.Sorted() {
		owned[owner] = append(owned[owner], ran)
	}
	list := make([]E2T, len(f.e2ts))
	for i, address := range f.e2ts {
		list[i] = E2T{address, owned[address]}
	}
	return list
}

// E2TAddresses returns the sorted addresses of the known E2Ts. The caller must not modify the list.
func (f *Facts) E2TAddresses() []string { return f.orEmpty().e2ts }

// Mark returns a hash of the part of the inventory that a change of kind k replaces, for use as [Change.Base]. k is
// SetE2Ts, SetSubscriptions or, for facts that keep exceptions, SetXApps.
func (f *Facts) Mark(k Kind) string {
	f = f.orEmpty()
	h := newHash()
	switch k {
	case SetE2Ts:
		for _, t := range f.e2ts {
			h.add(t)
		}
		h.add(f.state.MEIDs.Digest().String())
	case SetSubscriptions:
		for _, s := range f.subs {
			h.add(fmt.Sprint(s.SubID))
			h.add(s.Endpoints...)
		}
	case SetXApps:
		h.add(keysOf(endpointsOf(f.xapps))...)
	}
	for _, e := range f.exceptions {
		if it := e.Item; it.Kind.Part() == k {
			h.add(it.RAN, it.Endpoint, fmt.Sprintf("%d %d", it.SubID, e.State))
		}
	}
	return h.String()
}

// stringHash hashes a sequence of strings.
type stringHash struct{ hash.Hash }

func newHash() stringHash { return stringHash{sha256.New()} }

// add hashes strings, which must not contain NUL.
func (t stringHash) add(list ...string) {
	for _, s := range list {
		t.Write([]byte(s))
		t.Write([]byte{0})
	}
}

// String returns the hash so far, as 32 hexadecimal digits.
func (t stringHash) String() string { return hex.EncodeToString(t.Sum(nil)[:16]) }
