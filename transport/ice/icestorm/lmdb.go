package icestorm

import "encoding/binary"

// This file encodes a new database in the format of LMDB 0.9 on a 64-bit little-endian machine. It is a sequence of
// pages: two with metadata, and then B+trees. The main tree leads from the name of a table to that table's tree.
const (
	pageSize   = 4096 // LMDB takes it from the file, whatever the machine's is
	pageHeader = 16
	nodeHeader = 8
	offsetSize = 2
	// maxNode is the largest node of which two fit in a page. A larger value goes to overflow pages.
	maxNode = (pageSize-pageHeader)/2 - offsetSize
	noPage  = ^uint64(0)

	branchPage, leafPage, overflowPage, metaPage = 1, 2, 4, 8
	overflowValue, tableValue                    = 1, 2
	integerKeys                                  = 8
	lmdbMagic, lmdbVersion                       = 0xBEEFC0DE, 1
)

// lmdbTree describes a B+tree. The first tree in the metadata, that of the free pages, also holds the page size.
type lmdbTree struct {
	PageSize                                   uint32
	Flags, Depth                               uint16
	Branches, Leaves, Overflows, Entries, Root uint64
}

// lmdbEntry is a key with its value.
type lmdbEntry struct{ key, value []byte }

// lmdbTable is a named table. Its entries must be in the order of its user's comparison function.
type lmdbTable struct {
	name    string
	entries []lmdbEntry
}

// lmdbNode is an item of a page. number is the size of the value in a leaf, and the child's page in a branch.
type lmdbNode struct {
	lmdbEntry
	number uint32
	flags  uint16
}

func (n *lmdbNode) size() int { return (nodeHeader + len(n.key) + len(n.value) + 1) &^ 1 }

// pack concatenates values of a fixed size, and byte slices.
func pack(values ...any) (b []byte) {
	for _, v := range values {
		b, _ = binary.Append(b, binary.LittleEndian, v) // cannot fail for these types
	}
	return b
}

type lmdbFile []byte

// encodeLMDB returns a data.mdb with the given tables, which must be sorted by name.
func encodeLMDB(tables ...lmdbTable) []byte {
	f := make(lmdbFile, 2*pageSize)
	var names []lmdbEntry
	for _, t := range tables {
		names = append(names, lmdbEntry{[]byte(t.name), pack(f.addTree(t.entries, 0))})
	}
	free, main := lmdbTree{PageSize: pageSize, Flags: integerKeys, Root: noPage}, f.addTree(names, tableValue)
	for page := range uint64(2) { // transaction n is described by page n%2
		const noAddress = uint64(0)
		copy(f[page*pageSize:], pack(page, []uint16{0, metaPage, 0, 0}, []uint32{lmdbMagic, lmdbVersion},
			noAddress, uint64(len(f)), free, main, f.pages()-1, page))
	}
	return f
}

func (f *lmdbFile) pages() uint64 { return uint64(len(*f) / pageSize) }

// grow appends n empty pages, and returns them with the number of the first.
func (f *lmdbFile) grow(n int) (first uint64, pages []byte) {
	first = f.pages()
	*f = append(*f, make([]byte, n*pageSize)...)
	return first, (*f)[first*pageSize:]
}

// addTree appends a tree, from the leaves up.
func (f *lmdbFile) addTree(entries []lmdbEntry, flags uint16) lmdbTree {
	if len(entries) == 0 {
		return lmdbTree{Root: noPage}
	}
	t := lmdbTree{Entries: uint64(len(entries))}
	var nodes []lmdbNode
	for _, e := range entries {
		n := lmdbNode{e, uint32(len(e.value)), flags}
		if n.size() > maxNode {
			count := (pageHeader + len(e.value) + pageSize - 1) / pageSize
			first, pages := f.grow(count)
			copy(pages, pack(first, []uint16{0, overflowPage}, uint32(count), e.value))
			n.value, n.flags = pack(first), overflowValue
			t.Overflows += uint64(count)
		}
		nodes = append(nodes, n)
	}
	nodes = f.addLevel(nodes, leafPage)
	for t.Leaves, t.Depth = uint64(len(nodes)), 1; len(nodes) > 1; t.Depth++ {
		nodes = f.addLevel(nodes, branchPage)
		t.Branches += uint64(len(nodes))
	}
	t.Root = uint64(nodes[0].number)
	return t
}

// addLevel appends the pages of one level of a tree, and returns the nodes of the level above. The offsets of a page's
// nodes follow its header, and the nodes fill it from the end.
func (f *lmdbFile) addLevel(nodes []lmdbNode, kind uint16) (parents []lmdbNode) {
	for len(nodes) > 0 {
		number, page := f.grow(1)
		parents = append(parents, lmdbNode{lmdbEntry: lmdbEntry{key: nodes[0].key}, number: uint32(number)})
		if kind == branchPage {
			nodes[0].key = nil // stands for all keys below the second one
		}
		lower, upper := pageHeader, pageSize
		for ; len(nodes) > 0; nodes = nodes[1:] {
			n := &nodes[0]
			needed := offsetSize + n.size()
			if len(nodes) == 2 { // LMDB aborts at a branch with one node, so the last two stay together
				needed += offsetSize + nodes[1].size()
			}
			if needed > upper-lower {
				break
			}
			upper -= n.size()
			copy(page[upper:], pack(n.number, n.flags, uint16(len(n.key)), n.key, n.value))
			lower += copy(page[lower:], pack(uint16(upper)))
		}
		copy(page, pack(number, []uint16{0, kind, uint16(lower), uint16(upper)}))
	}
	return parents
}
