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
	id      string
	edition *edition
	full    bool
	texts   [][]byte
	size    int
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
		return fmt.Sprintf("table of version %d", c.edition.version)
	case len(c.texts) > 0 && slices.Equal(c.texts[0][:4], []byte("meid")):
		return fmt.Sprintf("MEID map update to version %d", c.edition.version)
	}
	return fmt.Sprintf("update to version %d", c.edition.version)
}

// contentCache encodes tables and updates. Most apps need the same text, so it is encoded on first use and cached.
type contentCache struct {
	node     string
	chunk    int           // maximum text per message
	encoders chan struct{} // semaphore for texts that are encoded for a single app
	lastID   atomic.Uint64

	mu      sync.Mutex
	entries map[editionPair]*cacheEntry
}

func newContentCache(node string, chunk int) *contentCache {
	if chunk <= 0 || chunk > maxMessage {
		chunk = maxMessage
	}
	encoders := make(chan struct{}, runtime.GOMAXPROCS(0))
	return &contentCache{node: node, chunk: chunk, encoders: encoders, entries: map[editionPair]*cacheEntry{}}
}

// editionPair identifies the update between two editions, or a full table if from is nil.
type editionPair struct{ from, to *edition }

type cacheEntry struct {
	diffOnce           sync.Once
	diff               difference
	filtered, complete encoded // for registered apps, and for listen-only apps
	used               time.Time
}

type encoded struct {
	once    sync.Once
	content *content
}

// audience selects which of the sender-restricted route entries an app gets.
type audience struct {
	own        []string // the sender names that refer to this app
	allEntries bool     // the app's name is unknown, so it gets all entries and picks its own
}

// content returns the shared text for an audience, and encodes it on first use.
func (entry *cacheEntry) content(to audience, encode func() *content) *content {
	e := &entry.filtered
	if to.allEntries {
		e = &entry.complete
	}
	e.once.Do(func() { e.content = encode() })
	return e.content
}

func (entry *cacheEntry) difference(from, to *edition) *difference {
	entry.diffOnce.Do(func() { entry.diff = diffEditions(from, to) })
	return &entry.diff
}

// difference lists the routes and MEIDs that may differ between two editions.
type difference struct {
	routes     []routing.Key
	meids      []string
	restricted bool // some of the routes have sender-restricted entries
}

// sweepEvery is how long unused cache entries are kept.
const sweepEvery = 5 * time.Second

func (cc *contentCache) get(s editionPair) *cacheEntry {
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

// sweep drops the entries for old editions and those not used recently. It reports whether any entry is left.
func (cc *contentCache) sweep(current *edition, now time.Time) bool {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	for s, entry := range cc.entries {
		if s.to != current || now.Sub(entry.used) > sweepEvery {
			delete(cc.entries, s)
		}
	}
	return len(cc.entries) > 0
}

// table returns a full table. lost lists deleted MEIDs that the app may hold, in addition to the tombstones.
func (cc *contentCache) table(e *edition, who audience, lost map[string]struct{}) *content {
	if len(who.own) > 0 || len(lost) > 0 {
		cc.encoders <- struct{}{}
		defer func() { <-cc.encoders }()
		return cc.encodeTable(e, who, lost)
	}
	return cc.get(editionPair{nil, e}).content(who, func() *content { return cc.encodeTable(e, who, nil) })
}

// update returns the changes between two editions.
func (cc *contentCache) update(from, to *edition, who audience) *content {
	entry := cc.get(editionPair{from, to})
	d := entry.difference(from, to)
	if d.restricted && len(who.own) > 0 {
		cc.encoders <- struct{}{}
		defer func() { <-cc.encoders }()
		return cc.encodeUpdate(from, to, d, who)
	}
	who.own = nil // the shared text is not specific to one app
	return entry.content(who, func() *content { return cc.encodeUpdate(from, to, d, who) })
}

func diffEditions(from, to *edition) difference {
	d := difference{routes: to.changedKeys(from), meids: routing.DiffMEIDs(from.state.MEIDs, to.state.MEIDs)}
	for _, s := range []*senders{from.senders, to.senders} {
		d.restricted = d.restricted || slices.ContainsFunc(d.routes, s.restricts)
	}
	return d
}

// maxMessage is the longest text of one message.
const maxMessage = proto.DefaultLimit - 4096

// encoder returns an encoder with a new table id. The id starts with the version, for human readers. The counter and
// the node make it unique.
func (cc *contentCache) encoder(e *edition, who audience) *routing.Encoder {
	enc := e.encoder(who, nil)
	enc.ID = fmt.Sprintf("%d.%d.%s", e.version, cc.lastID.Add(1), cc.node)
	enc.Chunk = cc.chunk
	return enc
}

func (cc *contentCache) encodeTable(e *edition, who audience, lost map[string]struct{}) *content {
	enc := cc.encoder(e, who)
	if e.mapOnly {
		meids := deletedMEIDs(e, lost)
		for meid := range e.state.MEIDs.All() {
			meids = append(meids, meid)
		}
		return newContent(e, enc, false, enc.Delta(e.state, routing.Changes{MEIDs: meids}))
	}
	return newContent(e, enc, true, enc.Full(e.state, deletedMEIDs(e, lost)))
}

func (cc *contentCache) encodeUpdate(from, to *edition, d *difference, who audience) *content {
	enc := cc.encoder(to, who)
	routes := enc.Differing(to.state.Table, from.encoder(who, to), from.state.Table, d.routes)
	return newContent(to, enc, false, enc.Delta(to.state, routing.Changes{Routes: routes, MEIDs: d.meids}))
}

func newContent(e *edition, enc *routing.Encoder, full bool, texts [][]byte) *content {
	c := &content{id: enc.ID, edition: e, full: full, texts: texts}
	for _, t := range texts {
		c.size += len(t)
	}
	return c
}

// deletedMEIDs returns the MEIDs that an app must delete: all tombstones, and those in lost that do not exist in e.
func deletedMEIDs(e *edition, lost map[string]struct{}) []string {
	out := e.tombstones.Since(0)
	for meid := range lost {
		if _, exists := e.state.MEIDs.Owner(meid); !exists {
			out = append(out, meid)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// addLost adds to set the MEIDs that old has and that e has neither as entries nor as tombstones.
func (cc *contentCache) addLost(set map[string]struct{}, old, e *edition) map[string]struct{} {
	for _, meid := range cc.get(editionPair{old, e}).difference(old, e).meids {
		if _, exists := e.state.MEIDs.Owner(meid); exists || e.tombstones.Has(meid) {
			continue
		}
		if set == nil {
			set = map[string]struct{}{}
		}
		set[meid] = struct{}{}
	}
	return set
}
