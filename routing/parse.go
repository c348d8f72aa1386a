package routing

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Options configure [Parse].
type Options struct {
	RefuseReserved bool // message types 0 to 99 are errors, not warnings
	// LeaveOut skips a route or map record with invalid fields, with a warning. Like the RMR library, it also skips a
	// table or map whose end record has the wrong count, unless nothing else remains. Errors in the structure of the
	// text remain errors.
	LeaveOut bool
	// Program returns the name of the application at an endpoint, or "" if it is unknown. If Program is set, Parse
	// warns about groups that list one application twice.
	Program func(endpoint string) string
	// Topic reports whether a topic exists. If it is nil, all topics are assumed to exist.
	Topic func(name string) bool
}

// Parsed is the result of [Parse].
type Parsed struct {
	Update   Update    // the parsed blocks; invalid if there are errors
	Findings []Finding // in source order
}

// Err returns a [SyntaxError] if the text has an error in it, else nil.
func (p *Parsed) Err() error {
	for _, f := range p.Findings {
		if f.Severity == Error {
			return &SyntaxError{p.Findings}
		}
	}
	return nil
}

// Parse strictly parses a route table text, and reports anything that RMR would drop, misread or crash on. Lines end
// with CR, LF or CRLF. The strings in the update share memory with text.
func Parse(text string, o Options) *Parsed {
	p := &parser{options: o, out: &Parsed{}, lines: strings.Count(text, "\n")}
	if p.oversize(text) {
		return &Parsed{Findings: p.findings.list}
	}
	p.checkNUL(text)
	for l := range lines(text, true) {
		p.line = l.number
		p.record(l.field)
		p.skippable = false
	}
	p.finish()
	slices.SortStableFunc(p.findings.list, func(a, b Finding) int { return a.Line - b.Line })
	p.out.Findings = p.findings.list
	return p.out
}

type parser struct {
	options  Options
	out      *Parsed
	findings findings
	line     int
	lines    int     // approximate number of lines in the text
	fields   []field // the current record, without comments
	parts    []field
	items    []field
	open     *openBlock
	full     int // line of the last full table, 0 for none

	skippable bool // an error drops only the current record
	firstRTE  line // position and message type of the first rte record
	rtes      int
	leftOut   []Finding // why blocks were left out
}

// openBlock is a block whose end record has not been read yet.
type openBlock struct {
	Block
	line      int
	at        field
	routes    int                 // number of rte, mse and del records
	maps      int                 // number of mme_ar and mme_del records
	general   map[Key]int         // line of each key's entry for every sender
	limited   map[Key][]seenEntry // each key's later entries for specific senders
	seenMEIDs meidTracker
}

// add appends a record to a block. While many lines remain, it grows the slice in large steps to avoid copying a large
// table repeatedly.
func (p *parser) add(b *openBlock, r Record) {
	if n := len(b.Records); n == cap(b.Records) {
		b.Records = slices.Grow(b.Records, max(n+8, min(11*n, p.lines-p.line)))
	}
	b.Records = append(b.Records, r)
}

type seenEntry struct {
	senders []string
	line    int
}

func (p *parser) fail(at field, code Code, format string, args ...any) {
	if p.skippable {
		p.warn(at, code, "record left out: "+format, args...)
		return
	}
	p.findings.add(Error, p.line, at, code, fmt.Sprintf(format, args...))
}

func (p *parser) warn(at field, code Code, format string, args ...any) {
	p.findings.add(Warning, p.line, at, code, fmt.Sprintf(format, args...))
}

// checkNUL reports a NUL byte anywhere in the text.
func (p *parser) checkNUL(text string) {
	if i := strings.IndexByte(text, 0); i >= 0 {
		p.line = 1 + strings.Count(text[:i], "\n")
		column := i - strings.LastIndexByte(text[:i], '\n')
		p.fail(field{column: column}, BadText, "NUL byte: RMR stops reading here")
	}
}

// finish reports the findings that are known only at the end of the text.
func (p *parser) finish() {
	if p.rtes > 0 {
		more := ""
		if p.rtes > 1 {
			more = fmt.Sprintf(" (%d rte records in all)", p.rtes)
		}
		p.line = p.firstRTE.number
		p.warn(p.firstRTE.field, OldRecord, "rte is the older form: write mse|%s|...%s", p.firstRTE.text, more)
	}
	if b := p.open; b != nil {
		p.line = b.line
		p.fail(b.at, BadStructure, "unfinished: the %v of this line has no end", b.Kind)
	}
	if len(p.out.Update.Blocks) == 0 && len(p.leftOut) > 0 {
		first := p.leftOut[0]
		p.line = first.Line
		p.fail(field{column: first.Column}, BadCount, "%s, and nothing else is left to load", first.Text)
	}
	if len(p.out.Update.Blocks) == 0 && p.findings.count[Error] == 0 {
		p.line = 1
		p.fail(field{column: 1}, BadText, "no table and no map in the text")
	}
}

// record parses one line.
func (p *parser) record(l field) {
	p.fields = l.split(p.fields[:0], '|', maxFields)
	if len(p.fields) == 0 || l.text[0] == '#' {
		return
	}
	if !utf8.ValidString(l.text) {
		p.fail(l, BadText, "not UTF-8 text")
		return
	}
	if !p.clip() {
		return
	}
	word := p.fields[0]
	if len(p.fields) == 1 {
		p.fail(word, BareWord, "%s stands alone: a record is a word and fields, with | between them", quote(word.text))
		return
	}
	p.dispatch(word)
}

// clip removes comments from the fields. It returns false if the record is invalid.
func (p *parser) clip() bool {
	for i, f := range p.fields {
		clipped, h := f.clip()
		p.fields[i] = clipped
		switch {
		case h == glued:
			at := strings.IndexByte(clipped.text, '#')
			p.fail(field{column: clipped.column + at}, GluedComment,
				"# without a preceding space: RMR treats it as data, not as a comment")
			return false
		case h == comment && i < len(p.fields)-1:
			p.fail(p.fields[i+1], CommentBar, "| inside a comment: RMR treats the rest as another field")
			return false
		}
	}
	return true
}

func (p *parser) dispatch(word field) {
	switch word.text {
	case "newrt":
		p.boundary(FullTable)
	case "updatert":
		p.boundary(TableDelta)
	case "meid_map":
		p.boundary(MapUpdate)
	case "mse":
		p.mse()
	case "rte":
		p.rte()
	case "del":
		p.del()
	case "mme_ar":
		p.assign()
	case "mme_del":
		p.release()
	default:
		p.unknown(word)
	}
}

// unknown reports an unknown keyword. RMR ignores it, unless it starts with the same letter as a known one.
func (p *parser) unknown(word field) {
	if word.text != "" {
		if taken, ok := map[byte]string{'n': "newrt", 'u': "updatert", 'r': "rte", 'd': "del"}[word.text[0]]; ok {
			p.fail(word, MisreadWord, "unknown word %s: RMR checks only the first letter and reads it as %s",
				quote(word.text), taken)
			return
		}
	}
	p.warn(word, UnknownWord, "unknown word %s: RMR ignores the record", quote(word.text))
}

// boundary parses a start or end record.
func (p *parser) boundary(k Kind) {
	second := p.fields[1]
	switch {
	case second.text == "end":
		p.end(k)
	case second.text == "start", second.text == "begin" && k != MapUpdate:
		p.start(k)
	case second.text == "begin":
		p.fail(second, BadStructure, `RMR ignores a meid_map that begins with "begin": write start`)
		p.start(k) // open the block anyway, to avoid follow-up errors
	default:
		p.fail(second, BadStructure, "%s is neither start nor end", quote(second.text))
	}
}

func (p *parser) start(k Kind) {
	if b := p.open; b != nil {
		p.fail(p.fields[0], BadStructure, "the %v of line %d has no end: RMR drops it", b.Kind, b.line)
	}
	p.open = &openBlock{Block: Block{Kind: k}, line: p.line, at: p.fields[0],
		general: map[Key]int{}, limited: map[Key][]seenEntry{}}
	if len(p.fields) > 2 {
		p.open.ID = p.fields[2].text
	}
	p.extra(3)
	if k == FullTable {
		if p.full > 0 {
			p.warn(p.fields[0], Duplicate, "replaces the table of line %d", p.full)
		}
		p.full = p.line
	}
}

func (p *parser) end(k Kind) {
	b := p.open
	p.open = nil
	if b == nil {
		p.fail(p.fields[0], BadStructure, "end of a %v that was not started", k)
		return
	}
	if b.Kind != k {
		p.fail(p.fields[0], BadStructure, "end of a %v: line %d started a %v", k, b.line, b.Kind)
		return
	}
	counted := b.routes
	if k == MapUpdate {
		counted = b.maps
	}
	keep := len(p.fields) <= 2 || p.count(b, p.fields[2], counted)
	if k == MapUpdate {
		p.extra(4) // the fourth field is an MD5 sum, which RMR ignores
	} else {
		p.extra(3)
	}
	if keep {
		p.out.Update.Blocks = append(p.out.Update.Blocks, b.Block)
	}
}

// count checks the count in a block's end record, and reports whether to keep the block.
func (p *parser) count(b *openBlock, f field, counted int) bool {
	said, err := strconv.ParseUint(f.text, 10, 31)
	text := fmt.Sprintf("counted %d, end record says %d", counted, said)
	if err != nil {
		text = fmt.Sprintf("counted %d, end record says %s: not a number", counted, quote(f.text))
	}
	switch {
	case err == nil && int(said) == counted:
	case !p.options.LeaveOut:
		p.fail(f, BadCount, "%s", text)
	case int(atoi(f.text)) == counted:
		p.warn(f, BadCount, "%s, but RMR reads it as %d", text, counted)
	default:
		p.warn(f, BadCount, "the %v of line %d is left out: %s", b.Kind, b.line, text)
		p.leftOut = append(p.leftOut, Finding{p.line, f.column, Error, BadCount, text})
		if p.full == b.line {
			p.full = 0
		}
		return false
	}
	return true
}

// extra warns if the record has more than n fields.
func (p *parser) extra(n int) {
	if len(p.fields) > n {
		p.warn(p.fields[n], ExtraField, "%d fields too many: RMR ignores them", len(p.fields)-n)
	}
}

// smallText is the size up to which a text cannot exceed the limits that oversize checks.
const smallText = 2 * MaxMEIDs

// oversize reports an error if a block adds or removes more than a table or a map can hold. It only counts records, so
// an oversized text is refused before memory is allocated for them.
func (p *parser) oversize(text string) bool {
	if len(text) <= smallText {
		return false
	}
	var routes, unroutes, assigned, released int
	for l := range lines(text, true) {
		f := l.split(p.fields[:0], '|', 4)
		p.fields, p.line = f, l.number
		if len(f) < 2 {
			continue
		}
		switch f[0].trim().text {
		case "newrt", "updatert", "meid_map":
			routes, unroutes, assigned, released = 0, 0, 0, 0
		case "mse", "rte":
			routes++
		case "del":
			unroutes++
		case "mme_ar":
			assigned += countWords(f[min(2, len(f)-1)])
		case "mme_del":
			released += countWords(f[1])
		}
		if max(routes, unroutes) > MaxEntries {
			p.fail(f[0], TooMany, "more than %d entries", MaxEntries)
			return true
		}
		if max(assigned, released) > MaxMEIDs {
			p.fail(f[0], TooMany, "more than %d MEIDs", MaxMEIDs)
			return true
		}
	}
	return false
}

// countWords counts the words of a field, up to its comment.
func countWords(f field) (n int) {
	f, _ = f.clip()
	for range words(f, new(bool)) {
		n++
	}
	return n
}
