package slice

import (
	"slices"
	"strconv"
	"strings"
)

// macro is a #define. Its parameters are read at each use, so an invalid one that is not used does no harm.
type macro struct {
	body          []token // starts with the parameters, if it has any
	hasParameters bool
}

// expand appends tokens, and replaces the macros among them. within lists the macros that are being expanded.
func (p *preprocessor) expand(dst, tokens []token, within []string) []token {
	for in := (cursor{rest: tokens}); !in.done(); {
		dst = p.expandToken(dst, in.next(), &in, within)
	}
	return dst
}

// expandToken appends a token, or the body of the macro that it names. It reads the macro's arguments from rest.
func (p *preprocessor) expandToken(dst []token, t token, rest *cursor, within []string) []token {
	p.count(t, 8*len(within))
	m, isMacro := p.macros[t.text]
	if !isMacro || slices.Contains(within, t.text) {
		return append(dst, t)
	}
	if len(within) == maxNesting {
		t.fail("macros are nested more than %d deep", maxNesting)
	}

	body := cursor{rest: m.body}
	if m.hasParameters {
		if !rest.accept("(") {
			return append(dst, t)
		}
		arguments := p.arguments(t, &body, rest)
		body.rest = p.substitute(&body, arguments, within)
	}

	within = append(within, t.text)
	for !body.done() {
		part := body.next()
		part.file, part.line = t.file, t.line
		dst = p.expandToken(dst, part, &body, within)
	}
	return dst
}

// count accounts for a token that is read or copied.
func (p *preprocessor) count(t token, extraCost int) {
	p.budget.spend(tokenCost + len(t.text) + extraCost)
	p.expanded++
	if p.expanded > p.budget.tokenLimit() {
		t.fail("more than %d tokens", p.budget.tokenLimit())
	}
}

// arguments reads a macro's parameters from its definition, and returns the argument of each from the call.
func (p *preprocessor) arguments(name token, definition, call *cursor) map[string][]token {
	byParameter := map[string][]token{}
	definition.expect("(")
	for more := definition.peek().text != ")"; more; {
		parameter := definition.name()
		p.count(parameter, 0)

		var argument []token
		for depth := 0; depth > 0 || call.peek().text != "," && call.peek().text != ")"; {
			t := call.next()
			switch t.text {
			case "":
				name.fail("the arguments of %s are not closed", name.text)
			case "(":
				depth++
			case ")":
				depth--
			}
			p.count(t, 0)
			argument = append(argument, t)
		}
		byParameter[parameter.text] = argument

		more = definition.accept(",")
		if more {
			call.expect(",")
		}
	}

	definition.expect(")")
	call.expect(")")
	return byParameter
}

// substitute returns a macro's body with the arguments in place of the parameters, and applies the operators # and ##.
func (p *preprocessor) substitute(body *cursor, arguments map[string][]token, within []string) (out []token) {
	atPaste := func() bool { return len(body.rest) > 1 && body.rest[0].text == "#" && body.rest[1].text == "#" }
	within = append(within, "") // bounds the nesting of calls in arguments

	for !body.done() {
		piece := p.operand(body, arguments)
		if !atPaste() {
			if _, isArgument := arguments[body.last.text]; isArgument {
				piece = p.expand(nil, piece, within)
			}
		}

		for atPaste() {
			body.rest = body.rest[2:]
			piece = p.paste(piece, p.operand(body, arguments))
		}
		out = append(out, piece...)
	}
	return out
}

// operand reads the next token of a macro's body, and returns a copy of what it stands for.
func (p *preprocessor) operand(body *cursor, arguments map[string][]token) (tokens []token) {
	t := body.next()
	argument, isParameter := arguments[t.text]
	switch {
	case isParameter:
		tokens = slices.Clone(argument)
	case t.text == "#":
		t.text = strconv.Quote(join(arguments[body.name().text]))
		tokens = []token{t}
	case t.isName(): // a name with its scope is one token, and each part may be a parameter
		parts := strings.Split(t.text, "::")
		for i, part := range parts {
			if argument, ok := arguments[part]; ok {
				parts[i] = join(argument)
				p.count(t, len(parts[i]))
			}
		}
		t.text = strings.Join(parts, "::")
		tokens = []token{t}
	default:
		tokens = []token{t}
	}

	p.count(t, 0)
	for _, copied := range tokens {
		p.count(copied, 0)
	}
	return tokens
}

// paste joins the last token of left and the first of right. Either may be empty.
func (p *preprocessor) paste(left, right []token) []token {
	if len(left) == 0 || len(right) == 0 {
		return append(left, right...)
	}

	last := &left[len(left)-1]
	last.text += right[0].text
	if len(last.text) > maxName {
		last.fail("a name or number is longer than %d bytes", maxName)
	}
	p.count(*last, 0)
	return append(left, right[1:]...)
}
