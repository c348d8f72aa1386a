package routing

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Reader emulates the route table handling of an application that uses RMR 4.9.4, including the input that RMR drops or
// misreads. If RMR would crash, Reader returns a [CrashError]. The zero value is an unnamed application without a
// table. A Reader is not safe for concurrent use.
type Reader struct {
	Name      string   // the application's own host:port, to which it never sends
	Addresses []string // ip:port of each of its non-loopback interfaces

	ready   bool
	full    bool // a full table was received, so deltas are accepted
	id      *string
	active  *rmrTable
	old     *rmrTable // the previous table, whose counters the next one inherits
	open    *rmrTable
	answers []string
}

// rmrTable models RMR's in-memory route table.
type rmrTable struct {
	routes  map[Key]*Entry
	meids   map[string]string
	updates int32 // route records since the start record
	mapped  int32 // MEID records since the start record
}

// CrashError is the error for a text that would crash an RMR application.
type CrashError struct {
	Line int
	Text string // the cause of the crash
}

// Error implements error.
func (e *CrashError) Error() string {
	return fmt.Sprintf("line %d: %s: this crashes RMR", e.Line, e.Text)
}

// Push processes one table message, which may hold part of a table. It returns the application's responses: one
// NUL-terminated text for each table that was completed or dropped.
func (r *Reader) Push(text string) ([]string, error) { return r.read(text, false) }

// File processes a static route file, as an application without a route manager does.
func (r *Reader) File(text string) error {
	_, err := r.read(text, true)
	return err
}

// Seed processes a static route file, as an application does before it contacts a route manager. The file does not
// count as a full table, so deltas are still ignored.
func (r *Reader) Seed(text string) error {
	err := r.File(text)
	r.full = false
	return err
}

// Ready reports whether a table was applied, so that the application can send.
func (r *Reader) Ready() bool { return r.ready }

// Open reports whether a table was started but has not ended.
func (r *Reader) Open() bool { return r.open != nil }

// ID returns the id of the most recently started table.
func (r *Reader) ID() (id string, given bool) {
	if r.id == nil {
		return "", false
	}
	return *r.id, true
}

// Routes returns the entries of the active table, sorted by key. They may contain empty endpoints, which crash RMR when
// it sends to them.
func (r *Reader) Routes() []*Entry {
	if r.active == nil {
		return nil
	}
	list := make([]*Entry, 0, len(r.active.routes))
	for _, e := range r.active.routes {
		list = append(list, e)
	}
	slices.SortFunc(list, func(a, b *Entry) int { return a.Key.Compare(b.Key) })
	return list
}

// MEIDs returns the active map, which the caller must not modify.
func (r *Reader) MEIDs() map[string]string {
	if r.active == nil {
		return nil
	}
	return r.active.meids
}

// Lookup returns the entry that the application would use for a message, or nil.
func (r *Reader) Lookup(mtype, subID int32) *Entry {
	if r.active == nil {
		return nil
	}
	if e := r.active.routes[Key{mtype, subID}]; e != nil || subID == AnySubID {
		return e
	}
	return r.active.routes[Key{mtype, AnySubID}]
}

func (r *Reader) read(text string, file bool) ([]string, error) {
	r.answers = nil
	var buf []field
	for l := range lines(text, file) {
		buf = l.split(buf[:0], '|', maxFields)
		if len(buf) == 0 {
			continue
		}
		if problem := r.record(buf); problem != "" {
			return r.answers, &CrashError{l.number, problem}
		}
	}
	return r.answers, nil
}

// record dispatches on the first letter of the keyword, like parse_rt_rec in rt_generic_static.c. It returns the reason
// why RMR would crash, or "".
func (r *Reader) record(fields []field) (crash string) {
	word := clipped(fields[0])
	if word == "" {
		return ""
	}
	switch word[0] {
	case 'd':
		r.del(fields)
	case 'n':
		return r.newrt(fields)
	case 'u':
		return r.updatert(fields)
	case 'r':
		return r.rte(fields)
	case 'm':
		if word == "mse" {
			r.mse(fields)
			return ""
		}
		return r.mapRecord(word, fields)
	}
	return ""
}

func clipped(f field) string {
	f, _ = f.clip()
	return f.text
}

func (r *Reader) newrt(fields []field) string {
	if len(fields) < 2 {
		return quote(fields[0].text) + " stands alone"
	}
	if clipped(fields[1]) != "end" {
		r.begin(fields, false)
		r.open.updates = 0
		return ""
	}
	if r.open == nil {
		return endWithoutStart(fields)
	}
	if len(fields) > 2 && r.open.updates != atoi(fields[2].text) {
		r.refuse(missing(fields[2].text, r.open.updates))
		return ""
	}
	r.roll()
	r.ready, r.full = true, true
	return ""
}

func (r *Reader) updatert(fields []field) string {
	if !r.full {
		return ""
	}
	if len(fields) < 2 {
		return quote(fields[0].text) + " stands alone"
	}
	if clipped(fields[1]) != "end" {
		r.begin(fields, true)
		r.open.updates = 0
		return ""
	}
	if r.open == nil {
		return ""
	}
	if len(fields) > 2 && r.open.updates != atoi(fields[2].text) {
		r.refuse("") // RMR sends uninitialized stack memory as the reason
		return ""
	}
	r.roll()
	r.ready = true
	return ""
}

func (r *Reader) mapRecord(word string, fields []field) string {
	if len(fields) < 2 {
		return ""
	}
	if word == "meid_map" {
		return r.meidMap(fields)
	}
	if r.open == nil {
		return ""
	}
	switch {
	case word == "mme_ar" && len(fields) >= 3:
		r.assign(clipped(fields[1]), clipped(fields[2]))
	case word == "mme_del":
		r.release(clipped(fields[1]))
	}
	return ""
}

func (r *Reader) meidMap(fields []field) string {
	second := clipped(fields[1])
	switch {
	case strings.HasPrefix(second, "s"):
		r.begin(fields, true)
		r.open.mapped = 0
	case second == "end" && r.open == nil:
		return endWithoutStart(fields)
	case second == "end" && len(fields) > 2 && r.open.mapped != atoi(fields[2].text):
		r.refuse(missing(fields[2].text, r.open.updates)) // RMR reports the wrong counter too
	case second == "end":
		r.roll()
	}
	return ""
}

func endWithoutStart(fields []field) string {
	if len(fields) > 2 {
		return "end with a count and no start"
	}
	return ""
}

func missing(expected string, got int32) string {
	return fmt.Sprintf("missing table records: expected %s got %d\n", expected, got)
}

// begin opens a new table that starts with a copy of the active MEIDs. If the all parameter is set, the active routes
// are copied too. A delta without an id keeps the previous id.
func (r *Reader) begin(fields []field, all bool) {
	if r.open != nil {
		r.refuse("table not complete")
	}
	switch {
	case len(fields) > 2:
		id := strings.Clone(clipped(fields[2]))
		r.id = &id
	case fields[0].text == "" || clipped(fields[0])[0] != 'u':
		r.id = nil
	}
	next := &rmrTable{routes: map[Key]*Entry{}, meids: map[string]string{}}
	if r.old != nil {
		next.updates, next.mapped = r.old.updates, r.old.mapped
		r.old = nil
	}
	if r.active != nil {
		maps.Copy(next.meids, r.active.meids)
	}
	if r.active != nil && all {
		maps.Copy(next.routes, r.active.routes)
	}
	r.open = next
}

// roll makes the open table the active one.
func (r *Reader) roll() {
	if r.active != nil {
		r.old = r.active
	}
	r.active, r.open = r.open, nil
	r.answer("OK", "")
}

// refuse drops the open table.
func (r *Reader) refuse(reason string) {
	r.open = nil
	r.answer("ERR", reason)
}

func (r *Reader) answer(state, reason string) {
	id, given := r.ID()
	if !given {
		id = "<id-missing>"
	}
	r.answers = append(r.answers, fmt.Sprintf("%s %s %s\n\x00", state, id, reason))
}

// RMR's tokenizer limits. Anything beyond them stays in the last token or is dropped.
const (
	readSenders = 127 // tokens in the type field, including the type itself
	readGroups  = 64
	readItems   = 64 // members of a group, before the application's own addresses are removed
	readMEIDs   = 128
)

func (r *Reader) rte(fields []field) string {
	if r.open == nil {
		return ""
	}
	if len(fields) < 3 {
		return "rte with fewer than three fields"
	}
	r.open.updates++
	subID := AnySubID
	if len(fields) > 3 {
		subID = atoi(fields[3].text)
	}
	r.route(clipped(fields[1]), subID, clipped(fields[2]))
	return ""
}

func (r *Reader) mse(fields []field) {
	if r.open == nil || len(fields) < 4 {
		return
	}
	r.open.updates++
	r.route(clipped(fields[1]), atoi(fields[2].text), clipped(fields[3]))
}

func (r *Reader) del(fields []field) {
	if r.open == nil || len(fields) < 3 {
		return
	}
	r.open.updates++
	if who := clipped(fields[1]); r.mine(who) {
		delete(r.open.routes, Key{atoi(who), atoi(fields[2].text)})
	}
}

// mine reports whether a type field, with its optional senders, applies to this application.
func (r *Reader) mine(who string) bool {
	if !strings.Contains(who, ",") {
		return true
	}
	return slices.ContainsFunc(strings.SplitN(who, ",", readSenders), func(item string) bool {
		return item != "" && (item == r.Name || slices.Contains(r.Addresses, item))
	})
}

// route adds an entry like build_entry in rt_generic_static.c: it removes the application's own endpoints and any empty
// groups, and replaces an existing entry with the same key.
func (r *Reader) route(who string, subID int32, groups string) {
	if !r.mine(who) || groups == "" {
		return
	}
	e := &Entry{Key: Key{atoi(who), subID}}
	split := strings.SplitN(groups, ";", readGroups)
	e.ByMEID = split[0] == meidMarker
	if !e.ByMEID {
		for _, g := range split {
			if members := r.members(g); len(members) > 0 {
				e.Groups = append(e.Groups, members)
			}
		}
	}
	r.open.routes[e.Key] = e
}

func (r *Reader) members(group string) []string {
	if group == "" {
		return nil
	}
	var members []string
	for _, m := range strings.SplitN(group, ",", readItems) {
		own := m != "" && (m == r.Name || slices.Contains(r.Addresses, m))
		if !own && len(members) < MaxMembers {
			members = append(members, strings.Clone(m))
		}
	}
	return members
}

func (r *Reader) assign(owner, meids string) {
	r.open.mapped++
	if owner == "" || meids == "" {
		return
	}
	owner = strings.Clone(owner)
	for _, meid := range strings.SplitN(meids, " ", readMEIDs) {
		r.open.meids[strings.Clone(meid)] = owner
	}
}

func (r *Reader) release(meids string) {
	r.open.mapped++
	if meids == "" {
		return
	}
	for _, meid := range strings.SplitN(meids, " ", readMEIDs) {
		delete(r.open.meids, meid)
	}
}
