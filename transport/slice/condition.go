package slice

import (
	"strconv"
	"strings"
)

// holds evaluates the condition of a directive.
func (p *preprocessor) holds(word token, line *cursor) bool {
	switch word.text {
	case "else":
		return true
	case "ifdef", "ifndef":
		_, defined := p.macros[line.name().text]
		return defined == (word.text == "ifdef")
	}

	var tokens []token
	for !line.done() {
		t := line.next()
		if t.text == "defined" {
			parenthesized := line.accept("(")
			_, defined := p.macros[line.name().text]
			t.text = strconv.FormatInt(truth(defined), 10)
			if parenthesized {
				line.expect(")")
			}
		}
		tokens = append(tokens, t)
	}

	c := condition{cursor: cursor{rest: p.expand(nil, tokens, nil), last: word}}
	value := c.choice(0)
	if !c.done() {
		c.peek().unexpected("an operator")
	}
	if c.hasUnsigned && c.hasNegative {
		word.fail("the condition mixes unsigned and negative numbers; remove the suffix U")
	}
	return value != 0
}

// operators has the binary operators of C. Go's parser would give several of them another precedence.
var operators = map[string]struct {
	precedence int
	apply      func(a, b int64) int64
}{
	"||": {1, func(a, b int64) int64 { return truth(a != 0 || b != 0) }},
	"&&": {2, func(a, b int64) int64 { return truth(a != 0 && b != 0) }},
	"|":  {3, func(a, b int64) int64 { return a | b }},
	"^":  {4, func(a, b int64) int64 { return a ^ b }},
	"&":  {5, func(a, b int64) int64 { return a & b }},
	"==": {6, func(a, b int64) int64 { return truth(a == b) }},
	"!=": {6, func(a, b int64) int64 { return truth(a != b) }},
	"<":  {7, func(a, b int64) int64 { return truth(a < b) }},
	"<=": {7, func(a, b int64) int64 { return truth(a <= b) }},
	">":  {7, func(a, b int64) int64 { return truth(a > b) }},
	">=": {7, func(a, b int64) int64 { return truth(a >= b) }},
	"<<": {8, func(a, b int64) int64 { return a << b }},
	">>": {8, func(a, b int64) int64 { return a >> b }},
	"+":  {9, func(a, b int64) int64 { return a + b }},
	"-":  {9, func(a, b int64) int64 { return a - b }},
	"*":  {10, func(a, b int64) int64 { return a * b }},
	"/":  {10, func(a, b int64) int64 { return a / b }},
	"%":  {10, func(a, b int64) int64 { return a % b }},
}

// condition evaluates an expression with signed numbers. That equals C's result unless it has both kinds of number below.
type condition struct {
	cursor
	hasUnsigned, hasNegative bool
}

// choice reads an expression that may have the operator ?:.
func (c *condition) choice(depth int) int64 {
	value := c.binary(1, depth)
	if !c.accept("?") {
		return value
	}

	ifTrue := c.choice(depth + 1)
	c.expect(":")
	ifFalse := c.choice(depth + 1)
	if value != 0 {
		return ifTrue
	}
	return ifFalse
}

// binary reads an expression whose operators have at least the given precedence.
func (c *condition) binary(precedence, depth int) int64 {
	value := c.unary(depth)
	for {
		c.hasNegative = c.hasNegative || value < 0
		op := operators[c.peek().text]
		if op.precedence < precedence {
			return value
		}

		t := c.next()
		right := c.binary(op.precedence+1, depth+1)
		dividesByZero := (t.text == "/" || t.text == "%") && right == 0
		shiftsTooFar := (t.text == "<<" || t.text == ">>") && uint64(right) > 63
		if dividesByZero || shiftsTooFar {
			t.fail("%d %s %d has no value", value, t.text, right)
		}
		value = op.apply(value, right)
	}
}

// unary reads an operand. A name that is not a macro is 0.
func (c *condition) unary(depth int) int64 {
	t := c.next()
	switch {
	case depth > maxNesting:
		t.fail("the condition is nested more than %d deep", maxNesting)
	case t.text == "!":
		return truth(c.unary(depth+1) == 0)
	case t.text == "+":
		return c.unary(depth + 1)
	case t.text == "-":
		return -c.unary(depth + 1)
	case t.text == "~":
		return ^c.unary(depth + 1)
	case t.text == "(":
		value := c.choice(depth + 1)
		c.expect(")")
		return value
	case t.isName():
		return 0
	}

	value, err := strconv.ParseInt(strings.TrimRight(t.text, "uUlL"), 0, 64)
	if err != nil {
		t.unexpected("an integer")
	}
	c.hasUnsigned = c.hasUnsigned || strings.ContainsAny(t.text, "uU")
	return value
}

func truth(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
