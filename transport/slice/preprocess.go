package slice

import (
	"slices"
	"strconv"
	"strings"
)

// includer returns the tokens of the file that an #include in the file from names, and an id of that file.
type includer func(name, from string) (id string, tokens []token, err error)

// preprocessor implements the part of the C preprocessor that Slice files use. It includes each file once, even without
// a guard.
type preprocessor struct {
	include  includer
	budget   *budget
	included map[string]bool
	macros   map[string]macro
	out      []token
	expanded int // tokens so far, including those that were replaced
}

type macro struct {
	body          []token
	hasParameters bool
}

// conditional is an open #if.
type conditional struct {
	at      token
	active  bool // the current branch is read
	settled bool // no later branch is read
}

func preprocess(id string, tokens []token, include includer, b *budget) cursor {
	p := preprocessor{include: include, budget: b, included: map[string]bool{id: true},
		macros: map[string]macro{"__ICE_VERSION__": {body: []token{{text: "30800"}}}}}
	p.file(tokens, 0)
	return cursor{rest: dropMetadata(p.out)}
}

func (p *preprocessor) file(tokens []token, depth int) {
	open := []conditional{{active: true}}
	for len(tokens) > 0 {
		line, top := new(cursor), &open[len(open)-1]
		line.rest, tokens = cutLine(tokens)
		for _, t := range line.rest { // also in a branch that is not read
			p.budget.spend(len(t.text))
		}

		if !line.accept("#") {
			for top.active && !line.done() {
				p.out = p.expand(p.out, line.next(), nil)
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

// expand appends a token, or the body of the macro that it names. within lists the macros that are being expanded.
func (p *preprocessor) expand(dst []token, t token, within []string) []token {
	p.budget.spend(tokenCost + len(t.text) + 8*len(within))
	p.expanded++

	m, isMacro := p.macros[t.text]
	switch {
	case p.expanded > p.budget.tokenLimit():
		t.fail("more than %d tokens", p.budget.tokenLimit())
	case !isMacro || slices.Contains(within, t.text):
		return append(dst, t)
	case m.hasParameters:
		t.fail("the macro %s has parameters, which floe does not support", t.text)
	case len(within) == maxNesting:
		t.fail("macros are nested more than %d deep", maxNesting)
	}
	within = append(within, t.text)
	for _, part := range m.body {
		t.text = part.text
		dst = p.expand(dst, t, within)
	}
	return dst
}

// holds evaluates the condition of a directive.
func (p *preprocessor) holds(word token, line *cursor) bool {
	switch word.text {
	case "else":
		return true
	case "ifdef", "ifndef":
		_, defined := p.macros[line.name().text]
		return defined == (word.text == "ifdef")
	}
	expression := &cursor{last: word}
	for !line.done() {
		t := line.next()
		if t.text == "defined" {
			parenthesized := line.accept("(")
			_, defined := p.macros[line.name().text]
			if t.text = strconv.FormatInt(truth(defined), 10); parenthesized {
				line.expect(")")
			}
		}
		expression.rest = p.expand(expression.rest, t, nil)
	}
	value := evaluate(expression, 1, 0)
	if !expression.done() {
		expression.peek().unexpected("a comparison, && or ||")
	}
	return value != 0
}

var operators = map[string]struct {
	precedence int
	apply      func(a, b int64) bool
}{
	"||": {1, func(a, b int64) bool { return a != 0 || b != 0 }},
	"&&": {2, func(a, b int64) bool { return a != 0 && b != 0 }},
	"==": {3, func(a, b int64) bool { return a == b }},
	"!=": {3, func(a, b int64) bool { return a != b }},
	"<":  {4, func(a, b int64) bool { return a < b }},
	"<=": {4, func(a, b int64) bool { return a <= b }},
	">":  {4, func(a, b int64) bool { return a > b }},
	">=": {4, func(a, b int64) bool { return a >= b }},
}

// evaluate reads an expression whose operators have at least the given precedence. A name that is not a macro is 0.
func evaluate(c *cursor, precedence, depth int) (value int64) {
	const unary = 5
	switch t := c.next(); {
	case depth > maxNesting:
		t.fail("the condition is nested more than %d deep", maxNesting)
	case t.text == "!":
		value = truth(evaluate(c, unary, depth+1) == 0)
	case t.text == "(":
		value = evaluate(c, 1, depth+1)
		c.expect(")")
	case !t.isName():
		var err error
		if value, err = strconv.ParseInt(strings.TrimRight(t.text, "uUlL"), 0, 64); err != nil {
			t.unexpected("an integer")
		}
	}
	for operators[c.peek().text].precedence >= precedence {
		op := operators[c.next().text]
		value = truth(op.apply(value, evaluate(c, op.precedence+1, depth+1)))
	}
	return value
}

func truth(b bool) int64 {
	if b {
		return 1
	}
	return 0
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
