package manager

import (
	"fmt"
	"slices"
	"sync"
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
	mu      sync.Mutex
	entries map[editionPair]*cacheEntry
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

func (s *session) audience(editions ...*edition) audience {
	if s.listens {
		return audience{allEntries: true}
	}
	var to audience
	for _, e := range editions {
		to.own = append(to.own, e.senders.matching(s.name, s.control)...)
	}
	return to
}

// content returns the shared text for an audience, and encodes it on first use.
func (sh *cacheEntry) content(to audience, encode func() *content) *content {
	e := &sh.filtered
	if to.allEntries {
		e = &sh.complete
	}
	e.once.Do(func() { e.content = encode() })
	return e.content
}

func (sh *cacheEntry) difference(from, to *edition) *difference {
	sh.diffOnce.Do(func() { sh.diff = diffEditions(from, to) })
	return &sh.diff
}

// difference lists the routes and MEIDs that may differ between two editions.
type difference struct {
	routes     []routing.Key
	meids      []string
	restricted bool // some of the routes have sender-restricted entries
}

// sweepEvery is how long unused cache entries are kept.
const sweepEvery = 5 * time.Second

func (cs *contentCache) get(s editionPair) *cacheEntry {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.entries == nil {
		cs.entries = map[editionPair]*cacheEntry{}
	}
	sh := cs.entries[s]
	if sh == nil {
		sh = &cacheEntry{}
		cs.entries[s] = sh
	}
	sh.used = time.Now()
	return sh
}

// sweep drops the entries for old editions and those not used recently. It reports whether any entry is left.
func (cs *contentCache) sweep(now *edition, at time.Time) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for s, sh := range cs.entries {
		if s.to != now || at.Sub(sh.used) > sweepEvery {
			delete(cs.entries, s)
		}
	}
	return len(cs.entries) > 0
}

// table returns a full table. lost lists deleted MEIDs that the app may hold, in addition to the tombstones.
func (m *Manager) table(e *edition, who audience, lost map[string]struct{}) *content {
	if len(who.own) > 0 || len(lost) > 0 {
		m.encoders <- struct{}{} // at most one encoder per processor
		defer func() { <-m.encoders }()
		return m.encodeTable(e, who, lost)
	}
	return m.cache.get(editionPair{nil, e}).content(who, func() *content { return m.encodeTable(e, who, nil) })
}

// update returns the changes between two editions.
func (m *Manager) update(from, to *edition, who audience) *content {
	sh := m.cache.get(editionPair{from, to})
	d := sh.difference(from, to)
	if d.restricted && len(who.own) > 0 {
		m.encoders <- struct{}{}
		defer func() { <-m.encoders }()
		return m.encodeUpdate(from, to, d, who)
	}
	return sh.content(who, func() *content { return m.encodeUpdate(from, to, d, audience{allEntries: who.allEntries}) })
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
func (m *Manager) encoder(e *edition, who audience) *routing.Encoder {
	enc := e.encoder(who, nil)
	enc.ID = fmt.Sprintf("%d.%d.%s", e.version, m.counter.Add(1), m.node)
	enc.Chunk = maxMessage
	if m.cfg.Chunk > 0 {
		enc.Chunk = min(m.cfg.Chunk, maxMessage)
	}
	return enc
}

func (m *Manager) encodeTable(e *edition, who audience, lost map[string]struct{}) *content {
	enc := m.encoder(e, who)
	if e.mapOnly {
		meids := deletedMEIDs(e, lost)
		for meid := range e.state.MEIDs.All() {
			meids = append(meids, meid)
		}
		return newContent(e, enc, false, enc.Delta(e.state, routing.Changes{MEIDs: meids}))
	}
	return newContent(e, enc, true, enc.Full(e.state, deletedMEIDs(e, lost)))
}

func (m *Manager) encodeUpdate(from, to *edition, d *difference, who audience) *content {
	enc := m.encoder(to, who)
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
		if _, lives := e.state.MEIDs.Owner(meid); !lives {
			out = append(out, meid)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
