package fsm

import (
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"floe/routing"
	"floe/routing/derive"
)

// routesHeader holds the scalar fields of Routes and the number of uncommitted loads that follow the tables.
type routesHeader struct {
	Version uint64 `codec:"v"`
	// LoadedAt is nil if it equals Version, as it always did in format 2.
	LoadedAt *uint64 `codec:"la,omitempty"`
	Loads    int     `codec:"nl,omitempty"`
	MapOnly  bool    `codec:"mo,omitempty"`

	FirstPruned   uint64 `codec:"fp,omitempty"`
	ProvisionalAt uint64 `codec:"pa,omitempty"`
}

// tablesHeader counts the records that follow it: route entries sorted by key, sorted owners, MEIDs, and tombstones.
// The last two are in the iteration order of their maps, which depends only on the contents.
type tablesHeader struct {
	Entries int `codec:"e,omitempty"`
	Owners  int `codec:"o,omitempty"`
	MEIDs   int `codec:"m,omitempty"`
	Gone    int `codec:"g,omitempty"`
}

// savedLoad is an uncommitted load, as stored in a snapshot.
type savedLoad[Block RouteBlock | encodedBlock] struct {
	ID    uint64    `codec:"id"`
	Last  uint64    `codec:"x"`
	Parts [][]Block `codec:"p"`
}

// meidRecord is an MEID with the position of its owner in the owner list or, for a tombstone, the index of its
// deletion.
type meidRecord struct {
	//lint:ignore U1000 the codec reads the tag of this field
	_struct bool `codec:",toarray"`
	MEID    string
	Number  uint64
}

// headerOf returns the header for r, or nil if the snapshot can omit the routes.
func headerOf(r Routes) *routesHeader {
	if r.empty() {
		return nil
	}
	h := &routesHeader{
		Version: r.Version, Loads: len(r.loads), MapOnly: r.MapOnly, FirstPruned: r.FirstPruned, ProvisionalAt: r.ProvisionalAt,
	}
	if r.LoadedAt != r.Version {
		h.LoadedAt = &r.LoadedAt
	}
	return h
}

func encodeRoutes(enc *recordEncoder, r Routes) {
	encodeTables(enc, r.Loaded, r.Gone)
	for _, l := range r.loads {
		past := savedLoad[encodedBlock]{ID: l.id, Last: l.last}
		for _, p := range l.parts {
			past.Parts = append(past.Parts, p.blocks)
		}
		enc.put(&past)
	}
}

func encodeTables(enc *recordEncoder, s routing.State, gone *routing.Tombstones) {
	owners, _ := s.MEIDs.Owners()
	head := tablesHeader{Entries: s.Table.Len(), Owners: len(owners), MEIDs: s.MEIDs.Len(), Gone: gone.Len()}
	enc.put(&head)
	for e := range s.Table.All() {
		r := recordOfEntry(e)
		enc.put(&r)
	}
	encodeMEIDs(enc, s.MEIDs, owners, gone)
}

func encodeMEIDs(enc *recordEncoder, m *routing.MEIDMap, owners []string, gone *routing.Tombstones) {
	number := make(map[string]uint64, len(owners))
	for i, o := range owners {
		number[o] = uint64(i)
		enc.put(o)
	}
	var n meidRecord
	for meid, owner := range m.All() {
		n.MEID, n.Number = meid, number[owner]
		enc.put(&n)
	}
	for meid, index := range gone.All() {
		n.MEID, n.Number = meid, index
		enc.put(&n)
	}
}

// decodeRoutes decodes the loaded routes and merges them with the routes derived from facts.
func decodeRoutes(dec *codec.Decoder, head *routesHeader, facts *derive.Facts) (Routes, error) {
	if head == nil {
		return Routes{Facts: facts}.withUnion(), nil
	}
	r := Routes{Version: head.Version, LoadedAt: head.Version, Facts: facts, MapOnly: head.MapOnly}
	r.FirstPruned = head.FirstPruned
	r.ProvisionalAt = head.ProvisionalAt
	if head.LoadedAt != nil {
		r.LoadedAt = *head.LoadedAt
	}
	var err error
	if r.Loaded, r.Gone, err = decodeTables(dec); err != nil {
		return Routes{}, err
	}
	r = r.withUnion()
	for range head.Loads {
		var p savedLoad[RouteBlock]
		if err := dec.Decode(&p); err != nil {
			return Routes{}, fmt.Errorf("load: %v", err)
		}
		r.loads = append(r.loads, r.rebuildLoad(p))
	}
	return r, nil
}

// rebuildLoad reconstructs an uncommitted load from its saved parts.
func (r Routes) rebuildLoad(p savedLoad[RouteBlock]) load {
	l := r.beginLoad(p.ID, 0)
	for _, part := range p.Parts {
		l = l.with(part, r.derived(), p.Last)
	}
	return l
}

func decodeTables(dec *codec.Decoder) (routing.State, *routing.Tombstones, error) {
	var head tablesHeader
	if err := dec.Decode(&head); err != nil {
		return routing.State{}, nil, err
	}
	edit := routing.State{}.Edit()
	for range head.Entries {
		var r RouteRecord
		if err := dec.Decode(&r); err != nil {
			return routing.State{}, nil, fmt.Errorf("entry: %v", err)
		}
		record := r.record()
		if err := edit.Add(&record); err != nil {
			return routing.State{}, nil, fmt.Errorf("entry: %v", err)
		}
	}
	if err := decodeMEIDs(dec, head, edit); err != nil {
		return routing.State{}, nil, err
	}
	gone, err := decodeGone(dec, head.Gone)
	state, _ := edit.Commit()
	return state, gone, err
}

func decodeMEIDs(dec *codec.Decoder, head tablesHeader, edit *routing.Edit) error {
	var owners []string
	for range head.Owners {
		var o string
		if err := dec.Decode(&o); err != nil {
			return fmt.Errorf("owner: %v", err)
		}
		owners = append(owners, o)
	}
	for range head.MEIDs {
		var n meidRecord
		if err := dec.Decode(&n); err != nil {
			return fmt.Errorf("MEID: %v", err)
		}
		if n.Number >= uint64(len(owners)) {
			return fmt.Errorf("MEID %q has owner %d of %d", n.MEID, n.Number, len(owners))
		}
		r := routing.Record{Verb: routing.Assign, Owner: owners[n.Number], MEIDs: []string{n.MEID}}
		if err := edit.Add(&r); err != nil {
			return err
		}
	}
	return nil
}

func decodeGone(dec *codec.Decoder, count int) (*routing.Tombstones, error) {
	var bad error
	if count == 0 {
		return nil, nil
	}
	gone := (*routing.Tombstones)(nil).Restore(func(yield func(string, uint64) bool) {
		for range count {
			var n meidRecord
			if bad = dec.Decode(&n); bad != nil || !yield(n.MEID, n.Number) {
				return
			}
		}
	})
	return gone, bad
}
