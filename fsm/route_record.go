package fsm

import (
	"slices"

	"floe/routing"
)

// RouteBlock is the form of a routing.Block in commands.
type RouteBlock struct {
	Kind    routing.Kind `codec:"k"`
	Records RouteRecords `codec:"r,omitempty"`
}

// RouteRecord is the form of a routing.Record in commands and snapshots. It is encoded as an array to keep large tables
// small, so new fields must be added at the end.
type RouteRecord struct {
	//lint:ignore U1000 the codec reads the tag of this field
	_struct bool `codec:",toarray"`
	Verb    routing.Verb
	MType   int32
	SubID   int32
	Senders []string
	ByMEID  bool
	Groups  [][]string
	Owner   string
	MEIDs   []string
}

// RouteBlocks converts a parsed update to the form used in commands.
func RouteBlocks(u routing.Update) []RouteBlock {
	blocks := make([]RouteBlock, len(u.Blocks))
	for i, b := range u.Blocks {
		blocks[i].Kind = b.Kind
		blocks[i].Records = make([]RouteRecord, len(b.Records))
		for j := range b.Records {
			blocks[i].Records[j] = recordOf(&b.Records[j])
		}
	}
	return blocks
}

func recordOf(r *routing.Record) RouteRecord {
	return RouteRecord{
		Verb: r.Verb, MType: r.Key.MType, SubID: r.Key.SubID, Senders: r.Senders,
		ByMEID: r.ByMEID, Groups: r.Groups, Owner: r.Owner, MEIDs: r.MEIDs,
	}
}

// recordOfEntry returns the record that would create e.
func recordOfEntry(e *routing.Entry) RouteRecord {
	r := RouteRecord{Verb: routing.Route, MType: e.Key.MType, SubID: e.Key.SubID, Senders: e.Senders,
		ByMEID: e.ByMEID, Groups: e.Groups}
	if e.Hidden {
		r.Verb = routing.Unroute
	}
	return r
}

func (r *RouteRecord) record() routing.Record {
	return routing.Record{
		Verb: r.Verb, Key: routing.Key{MType: r.MType, SubID: r.SubID}, Senders: r.Senders,
		ByMEID: r.ByMEID, Groups: r.Groups, Owner: r.Owner, MEIDs: r.MEIDs,
	}
}

// Equal reports whether all fields of the two records are equal.
func (r RouteRecord) Equal(o RouteRecord) bool {
	return r.Verb == o.Verb && r.MType == o.MType && r.SubID == o.SubID && r.ByMEID == o.ByMEID && r.Owner == o.Owner &&
		slices.Equal(r.Senders, o.Senders) && slices.Equal(r.MEIDs, o.MEIDs) &&
		slices.EqualFunc(r.Groups, o.Groups, slices.Equal[[]string])
}

// RouteUpdate is the inverse of [RouteBlocks].
func RouteUpdate(blocks []RouteBlock) routing.Update {
	u := routing.Update{Blocks: make([]routing.Block, len(blocks))}
	for i, b := range blocks {
		records := make([]routing.Record, len(b.Records))
		for j := range b.Records {
			records[j] = b.Records[j].record()
		}
		u.Blocks[i] = routing.Block{Kind: b.Kind, Records: records}
	}
	return u
}

// hasFullTable reports whether any block is a full table.
func hasFullTable(blocks []RouteBlock) bool {
	return slices.ContainsFunc(blocks, func(b RouteBlock) bool { return b.Kind == routing.FullTable })
}

// partSize is the approximate number of record bytes in one log entry of a large load. Another command may have to wait
// while all nodes store, send and apply two parts, so larger parts delay other commands, and smaller parts slow the
// load. partMEIDs is the maximum number of MEIDs in one record.
const (
	partSize  = 96 << 10
	partMEIDs = 1000
)

// RouteParts splits blocks into parts that each fit in a log entry of moderate size; only a part with a single record
// can be larger. Applying the parts in order has the same effect as applying the blocks. The parts share their records
// with blocks.
func RouteParts(blocks []RouteBlock) [][]RouteBlock {
	s := splitter{}
	for _, b := range blocks {
		s.block(b.Kind, splitLongRecords(b.Records))
	}
	return append(s.parts, s.part)
}

// splitLongRecords splits every record that has more than partMEIDs MEIDs.
func splitLongRecords(records []RouteRecord) []RouteRecord {
	if !slices.ContainsFunc(records, func(r RouteRecord) bool { return len(r.MEIDs) > partMEIDs }) {
		return records
	}
	var cut []RouteRecord
	for _, r := range records {
		for len(r.MEIDs) > partMEIDs {
			head := r
			head.MEIDs, r.MEIDs = r.MEIDs[:partMEIDs], r.MEIDs[partMEIDs:]
			cut = append(cut, head)
		}
		cut = append(cut, r)
	}
	return cut
}

type splitter struct {
	parts [][]RouteBlock
	part  []RouteBlock
	size  int
}

func (s *splitter) block(k routing.Kind, records []RouteRecord) {
	from := 0
	for i := range records {
		size := records[i].size()
		if s.size > 0 && s.size+size > partSize {
			s.part = append(s.part, RouteBlock{k, records[from:i:i]})
			s.parts, s.part, s.size = append(s.parts, s.part), nil, 0
			k, from = continued(k), i
		}
		s.size += size
	}
	s.part = append(s.part, RouteBlock{k, records[from:]})
}

// continued returns the kind of the block that continues a split block of kind k.
func continued(k routing.Kind) routing.Kind {
	if k == routing.FullTable {
		return routing.TableDelta
	}
	return k
}

// size estimates the encoded size of the record in bytes.
func (r *RouteRecord) size() int {
	n := 20 + len(r.Owner) + listSize(r.Senders) + listSize(r.MEIDs)
	for _, g := range r.Groups {
		n += listSize(g)
	}
	return n
}

func listSize(list []string) int {
	n := 3 + 2*len(list)
	for _, s := range list {
		n += len(s)
	}
	return n
}

// sizeOf estimates the encoded size of the records in blocks. It usually overestimates slightly.
func sizeOf(blocks []RouteBlock) int {
	n := 0
	for _, b := range blocks {
		for i := range b.Records {
			n += b.Records[i].size()
		}
	}
	return n
}

// MEIDsNamed returns the number of MEIDs in blocks, counting duplicates.
func MEIDsNamed(blocks []RouteBlock) int {
	n := 0
	for _, b := range blocks {
		for i := range b.Records {
			n += len(b.Records[i].MEIDs)
		}
	}
	return n
}

// Text formats a route record in the syntax of a route table file.
func (r *RouteRecord) Text() string {
	e := routing.Entry{Key: routing.Key{MType: r.MType, SubID: r.SubID}, Senders: r.Senders,
		ByMEID: r.ByMEID, Groups: r.Groups, Hidden: r.Verb == routing.Unroute}
	return e.String()
}
