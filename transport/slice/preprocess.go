package slice

import (
	"slices"
	"strings"
)

// includer returns the tokens of the file that an #include in the file from names, and an id of that file.
type includer func(name, from string) (id string, tokens []token, err error)

// preprocessor implements the part of the C preprocessor that Slice files use. It includes each file once, even without
// a guard.
type preprocessor struct {
	include  includer
	into     *Definitions
	budget   *budget
	included map[string]bool
	macros   map[string]macro
	out      []token
	expanded int // tokens so far, including those that were replaced
}

// conditional is an open #if.
type conditional struct {
	at      token
	active  bool // the current branch is read
	settled bool // no later branch is read
}

func preprocess(id string, tokens []token, include includer, into *Definitions) cursor {
	p := preprocessor{include: include, into: into, budget: into.budget, included: map[string]bool{id: true},
		macros: map[string]macro{"__ICE_VERSION__": {body: []token{{text: "30800"}}}}}
	p.file(tokens, 0)
	return cursor{rest: dropMetadata(p.out)}
}

func (p *preprocessor) file(tokens []token, depth int) {
	open := []conditional{{active: true}}
	for len(tokens) > 0 {
		line, top := new(cursor), &open[len(open)-1]
		line.rest, tokens = cutDirectiveOrText(tokens)
		for _, t := range line.rest { // also in a branch that is not read
			p.budget.spend(len(t.text))
		}

		if !line.accept("#") {
			if top.active {
				p.out = p.expand(p.out, line.rest, nil)
			}
			continue
		}
		switch word := line.next(); word.text {
		case "if", "ifdef", "ifndef":
			active := top.active && p.holds(word, line)
			open = append(open, conditional{word, active, active || !top.active})
		case "elif", "else", "endif":
			if len(open) == 1 {
				word.fail("#%s without #if", word.text)
			}
			if word.text == "endif" {
				open = open[:len(open)-1]
				continue
			}
			top.active = !top.settled && p.holds(word, line)
			top.settled = top.settled || top.active
		default:
			if top.active {
				p.directive(word, line, depth)
			}
		}
	}
	if at := open[len(open)-1].at; len(open) > 1 {
		at.fail("#%s without #endif", at.text)
	}
}

// cutDirectiveOrText splits tokens, which must not be empty, after a directive, or else before the next one. The arguments of a
// macro may span lines.
func cutDirectiveOrText(tokens []token) (first, rest []token) {
	if tokens[0].text == "#" {
		return cutLine(tokens)
	}

	n := slices.IndexFunc(tokens, func(t token) bool { return t.first && t.text == "#" })
	if n < 0 {
		return tokens, nil
	}
	return tokens[:n], tokens[n:]
}

// cutLine splits tokens, which must not be empty, after their first line.
func cutLine(tokens []token) (line, rest []token) {
	n := 1
	for n < len(tokens) && !tokens[n].first {
		n++
	}
	return tokens[:n], tokens[n:]
}

// includedName returns the argument of an #include as it is spelled, and the name in it. The name is "" if it is invalid.
func includedName(argument []token) (spelled, name string) {
	spelled = strings.TrimSuffix(join(argument), ";")
	if len(spelled) < 3 || !slices.Contains([]string{`""`, "<>"}, spelled[:1]+spelled[len(spelled)-1:]) {
		return spelled, ""
	}
	return spelled, spelled[1 : len(spelled)-1]
}

func (p *preprocessor) directive(word token, line *cursor, depth int) {
	switch word.text {
	case "include":
		p.budget.spend(definitionCost)
		_, name := includedName(line.rest)
		if name == "" {
			word.fail(`#include needs <FILE> or "FILE"`)
		}
		if depth == maxNesting {
			word.fail("includes are nested more than %d deep", maxNesting)
		}
		id, tokens, err := p.include(name, word.file)
		if err != nil {
			word.fail("%v", err)
		}
		if !p.included[id] {
			p.included[id] = true
			p.file(tokens, depth+1)
		}
	case "define":
		name := line.name()
		p.macros[name.text] = macro{line.rest, line.peek().text == "(" && !line.peek().spaced}
	case "undef":
		delete(p.macros, line.name().text)
	case "error":
		word.fail("#error %.200s", join(line.rest))
	case "pragma", "warning", "line", "":
	default:
		word.unexpected("a preprocessor directive")
	}
}

func join(tokens []token) string {
	var b strings.Builder
	for i, t := range tokens {
		if i > 0 && t.spaced {
			b.WriteByte(' ')
		}
		b.WriteString(t.text)
	}
	return b.String()
}

// dropMetadata removes everything in brackets, which have no other use in Slice. Only "nonmutating" changes an event,
// and becomes the keyword that it replaced.
func dropMetadata(tokens []token) []token {
	out := tokens[:0]
	for c := (cursor{rest: tokens}); !c.done(); {
		if !c.accept("[") {
			out = append(out, c.next())
			continue
		}
		global, nonmutating := c.accept("["), false
		if t := c.peek(); !t.isString() && !t.isName() {
			t.unexpected("metadata")
		}
		for !slices.Contains([]string{"]", "[", "{", "}", ";", `"`, ""}, c.peek().text) {
			nonmutating = c.next().text == `"nonmutating"` || nonmutating
		}
		if c.expect("]"); global {
			c.expect("]")
		}
		if nonmutating && c.peek().text == "idempotent" {
			c.rest[0].text = "nonmutating"
		}
	}
	return out
}
