package manager

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/routing"
	"floe/transport/rmr/proto"
)

// content is one encoded table or update, with one text per message. If texts is empty, there is nothing to send.
type content struct {
	id       string
	snapshot *snapshot
	full     bool
	texts    [][]byte
	size     int

	padOnce sync.Once
	padded  paddedRecords // see seal
}

// singleMessage reports whether the content is one message, which an app receives completely or not at all.
func (c *content) singleMessage() bool { return len(c.texts) == 1 }

func (c *content) routeDelta() bool {
	return len(c.texts) > 0 && bytes.HasPrefix(c.texts[0], []byte("updatert"))
}

// describe names the content in errors.
func (c *content) describe() string {
	switch {
	case c.full:
		return fmt.Sprintf("table of version %d", c.snapshot.version)
	case len(c.texts) > 0 && slices.Equal(c.texts[0][:4], []byte("meid")):
		return fmt.Sprintf("MEID map update to version %d", c.snapshot.version)
	}
	return fmt.Sprintf("update to version %d", c.snapshot.version)
}

// contentCache encodes tables and updates. Most apps need the same text, so it is encoded on first use and cached.
type contentCache struct {
	node     string
	chunk    int           // maximum text per message
	encoders chan struct{} // semaphore for texts that are encoded for a single app
	lastID   atomic.Uint64

	mu      sync.Mutex
	entries map[snapshotPair]*cacheEntry
}

func newContentCache(node string, chunk int) *contentCache {
	if chunk <= 0 || chunk > maxMessage {
		chunk = maxMessage
	}
	encoders := make(chan struct{}, runtime.GOMAXPROCS(0))
	return &contentCache{node: node, chunk: chunk, encoders: encoders, entries: map[snapshotPair]*cacheEntry{}}
}

// snapshotPair identifies the update from one snapshot to another. If the from field is nil, it identifies a full
// table.
type snapshotPair struct{ from, to *snapshot }

type cacheEntry struct {
	diffOnce sync.Once
	diff     difference
	// filtered is the text for registered apps, which omits entries for other apps. complete is the text for
	// listen-only apps.
	filtered, complete encoded
	used               time.Time
}

type encoded struct {
	once    sync.Once
	content *content
}

// audience selects which of the sender-restricted route entries an app gets.
type audience struct {
	own        []string // the sender names that refer to this app
	allEntries bool     // the app's name is unknown, so it gets all entries and selects those for itself
}

// content returns the shared text for an audience, and encodes it on first use.
func (entry *cacheEntry) content(to audience, encode func() *content) *content {
	text := &entry.filtered
	if to.allEntries {
		text = &entry.complete
	}
	text.once.Do(func() { text.content = encode() })
	return text.content
}

func (entry *cacheEntry) difference(from, to *snapshot) *difference {
	entry.diffOnce.Do(func() { entry.diff = diffSnapshots(from, to) })
	return &entry.diff
}

// difference lists the routes and MEIDs that may differ between two snapshots.
type difference struct {
	routes     []routing.Key
	meids      []string
	restricted bool // some of the routes have sender-restricted entries
}

// sweepEvery is how long unused cache entries are kept.
const sweepEvery = 5 * time.Second

func (cc *contentCache) get(s snapshotPair) *cacheEntry {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	entry := cc.entries[s]
	if entry == nil {
		entry = &cacheEntry{}
		cc.entries[s] = entry
	}
	entry.used = time.Now()
	return entry
}

// sweep drops the entries for old snapshots and those not used recently. It reports whether any entry is left.
func (cc *contentCache) sweep(current *snapshot, now time.Time) bool {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	for s, entry := range cc.entries {
		if s.to != current || now.Sub(entry.used) > sweepEvery {
			delete(cc.entries, s)
		}
	}
	return len(cc.entries) > 0
}

// table returns a full table. The table deletes the MEIDs that have tombstones, and the obsolete MEIDs in alsoDelete.
func (cc *contentCache) table(snap *snapshot, who audience, alsoDelete map[string]struct{}) *content {
	if len(who.own) > 0 || len(alsoDelete) > 0 {
		cc.encoders <- struct{}{}
		defer func() { <-cc.encoders }()
		return cc.encodeTable(snap, who, alsoDelete)
	}
	return cc.get(snapshotPair{nil, snap}).content(who, func() *content { return cc.encodeTable(snap, who, nil) })
}

// update returns the changes between two snapshots.
func (cc *contentCache) update(from, to *snapshot, who audience) *content {
	entry := cc.get(snapshotPair{from, to})
	d := entry.difference(from, to)
	if d.restricted && len(who.own) > 0 {
		cc.encoders <- struct{}{}
		defer func() { <-cc.encoders }()
		return cc.encodeUpdate(from, to, d, who)
	}
	who.own = nil // the shared text is not specific to one app
	return entry.content(who, func() *content { return cc.encodeUpdate(from, to, d, who) })
}

// emptyUpdate returns an update that changes nothing in an app that holds snap, and that the app acknowledges.
func (cc *contentCache) emptyUpdate(snap *snapshot) *content {
	enc := cc.encoder(snap, audience{})
	text := fmt.Appendf(nil, "updatert|start|%s\nupdatert|end|0\n", enc.ID)
	return newContent(snap, enc, false, [][]byte{text})
}

func diffSnapshots(from, to *snapshot) difference {
	d := difference{routes: to.changedKeys(from), meids: routing.DiffMEIDs(from.state.MEIDs, to.state.MEIDs)}
	for _, s := range []*senders{from.senders, to.senders} {
		d.restricted = d.restricted || slices.ContainsFunc(d.routes, s.restricts)
	}
	return d
}

// maxMessage is the longest text of one message.
const maxMessage = proto.DefaultLimit - 4096

// encoder returns an encoder with a new table id.
func (cc *contentCache) encoder(snap *snapshot, who audience) *routing.Encoder {
	enc := snap.encoder(who, nil)
	enc.ID = tableID(snap, cc.lastID.Add(1), cc.node)
	enc.Chunk = max(cc.chunk-sealRoom, min(cc.chunk, sealRoom))
	return enc
}

func (cc *contentCache) encodeTable(snap *snapshot, who audience, alsoDelete map[string]struct{}) *content {
	enc := cc.encoder(snap, who)
	if snap.mapOnly {
		meids := deletedMEIDs(snap, alsoDelete)
		for meid := range snap.state.MEIDs.All() {
			meids = append(meids, meid)
		}
		return newContent(snap, enc, false, enc.Delta(snap.state, routing.Changes{MEIDs: meids}))
	}
	return newContent(snap, enc, true, enc.Full(snap.state, deletedMEIDs(snap, alsoDelete)))
}

func (cc *contentCache) encodeUpdate(from, to *snapshot, d *difference, who audience) *content {
	enc := cc.encoder(to, who)
	routes := enc.Differing(to.state.Table, from.encoder(who, to), from.state.Table, d.routes)
	return newContent(to, enc, false, enc.Delta(to.state, routing.Changes{Routes: routes, MEIDs: d.meids}))
}

func newContent(snap *snapshot, enc *routing.Encoder, full bool, texts [][]byte) *content {
	c := &content{id: enc.ID, snapshot: snap, full: full, texts: withoutCount(texts)}
	for _, t := range c.texts {
		c.size += len(t)
	}
	return c
}

// deletedMEIDs returns the MEIDs that an app must delete: all tombstones, and each MEID in alsoDelete that does not
// exist in snap.
func deletedMEIDs(snap *snapshot, alsoDelete map[string]struct{}) []string {
	out := snap.tombstones.Since(0)
	for meid := range alsoDelete {
		if _, exists := snap.state.MEIDs.Owner(meid); !exists {
			out = append(out, meid)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// addDeleted adds to set the MEIDs that were deleted between old and snap, and whose tombstones have already been
// dropped.
func (cc *contentCache) addDeleted(set map[string]struct{}, old, snap *snapshot) map[string]struct{} {
	for _, meid := range cc.get(snapshotPair{old, snap}).difference(old, snap).meids {
		if _, exists := snap.state.MEIDs.Owner(meid); exists || snap.tombstones.Has(meid) {
			continue
		}
		if set == nil {
			set = map[string]struct{}{}
		}
		set[meid] = struct{}{}
	}
	return set
}
