package slice

import (
	"bytes"
	"iter"
)

// document is JSON text with an index of its values. The encoding has another order than the text, and needs the length
// of a sequence before its elements; with the index, the encoder passes over a value of any size in one step.
// encoding/json's tokens take several times as long as all of the conversion.
type document struct {
	text  []byte
	nodes []node // in the order of the text; an object has one for each name and each value
}

// ref is the index of a node. The whole text is 0.
type ref int32

type node struct {
	start      int32 // in the text
	literalEnd int32 // of a string: its first byte that is not literal, which is usually the closing quote
	next       ref   // the first node after this one and its contents
}

// The form of a value is its first byte, except that all numbers have one form.
const (
	formObject = '{'
	formArray  = '['
	formString = '"'
	formTrue   = 't'
	formFalse  = 'f'
	formNull   = 'n'
	formNumber = '0'
)

// index reads a text of less than 2 GiB, and reports whether it is one JSON value. It does not check for UTF-8. It does
// not recurse, so it accepts any depth.
func (d *document) index(text []byte) bool {
	d.text = text
	nodes := d.reserve()

	const none = -1
	open := ref(none) // the innermost array or object; until it is closed, its next is the one around it
	inObject := false
	for at := skipSpace(text, 0); ; {
		if len(nodes)+2 > cap(nodes) {
			return false // more brackets are open than the text can close
		}

		if inObject {
			if byteAt(text, at) != formString {
				return false
			}
			literalEnd := skipLiteral(text, at+1)
			nodes = append(nodes, node{int32(at), int32(literalEnd), ref(len(nodes) + 1)})
			if at = skipColon(text, finishString(text, literalEnd)); at == invalid {
				return false
			}
		}

		switch c := byteAt(text, at); c {
		case formObject, formArray:
			nodes = append(nodes, node{start: int32(at), next: open})
			open, inObject = ref(len(nodes)-1), c == formObject
			if at = skipSpace(text, at+1); byteAt(text, at) != closer(inObject) {
				continue
			}
		case formString:
			literalEnd := skipLiteral(text, at+1)
			nodes = append(nodes, node{int32(at), int32(literalEnd), ref(len(nodes) + 1)})
			at = finishString(text, literalEnd)
		default:
			nodes = append(nodes, node{start: int32(at), next: ref(len(nodes) + 1)})
			at = skipScalar(text, at)
		}
		if at == invalid {
			return false
		}
		at = skipSpace(text, at)

		for open != none && byteAt(text, at) == closer(inObject) {
			closed := &nodes[open]
			open, closed.next = closed.next, ref(len(nodes))
			inObject = open != none && text[nodes[open].start] == formObject
			at = skipSpace(text, at+1)
		}
		if open == none {
			d.nodes = nodes
			return at == len(text)
		}
		if byteAt(text, at) != ',' {
			return false
		}
		at = skipSpace(text, at+1)
	}
}

// reserve returns an empty list with room for the nodes of the text, if that is valid, and for two more.
func (d *document) reserve() []node {
	most := len(d.text)/2 + 1
	if len(d.text) > maxPooledInput { // each node but the first follows one of these bytes
		separators := 0
		for _, c := range []byte(",:[{") {
			separators += bytes.Count(d.text, []byte{c})
		}
		most = min(most, separators+1)
	}

	if cap(d.nodes) < most+2 {
		d.nodes = make([]node, 0, most+2)
	}
	return d.nodes[:0]
}

func closer(ofObject bool) byte {
	if ofObject {
		return '}'
	}
	return ']'
}

// invalid is what the functions that skip return in place of an offset, if the text is not what they skip.
const invalid = -1

// byteAt returns 0 after the end.
func byteAt(text []byte, at int) byte {
	if uint(at) < uint(len(text)) {
		return text[at]
	}
	return 0
}

func skipSpace(text []byte, at int) int {
	for ; at < len(text); at++ {
		if c := text[at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			break
		}
	}
	return at
}

// skipColon skips from the end of a name to its value.
func skipColon(text []byte, at int) int {
	if at == invalid {
		return invalid
	}
	if at = skipSpace(text, at); byteAt(text, at) != ':' {
		return invalid
	}
	return skipSpace(text, at+1)
}

func skipScalar(text []byte, at int) int {
	switch byteAt(text, at) {
	case formString:
		return finishString(text, at+1)
	case formTrue:
		return skipWord(text, at, "true")
	case formFalse:
		return skipWord(text, at, "false")
	case formNull:
		return skipWord(text, at, "null")
	}
	return skipNumber(text, at)
}

func skipWord(text []byte, at int, word string) int {
	if end := at + len(word); end <= len(text) && string(text[at:end]) == word {
		return end
	}
	return invalid
}

// skipLiteral skips the bytes within a string that stand for themselves.
func skipLiteral(text []byte, at int) int {
	for uint(at) < uint(len(text)) && literalByte[text[at]] {
		at++
	}
	return at
}

// finishString skips the rest of a string.
func finishString(text []byte, at int) int {
	if byteAt(text, at) == '"' {
		return at + 1
	}
	return finishEscapedString(text, at)
}

func finishEscapedString(text []byte, at int) int {
	for {
		at = skipLiteral(text, at)
		switch c := byteAt(text, at); {
		case c == '"':
			return at + 1
		case c < ' ':
			return invalid
		case c != '\\':
			at++
		case escapeMeaning[byteAt(text, at+1)] != 0:
			at += 2
		default:
			if _, ok := codeUnit(text[at:]); !ok {
				return invalid
			}
			at += unicodeEscape
		}
	}
}

func skipNumber(text []byte, at int) int {
	if byteAt(text, at) == '-' {
		at++
	}
	if byteAt(text, at) == '0' {
		at++
	} else {
		at = skipDigits(text, at)
	}

	if byteAt(text, at) == '.' {
		at = skipDigits(text, at+1)
	}
	if c := byteAt(text, at); c == 'e' || c == 'E' {
		at++
		if sign := byteAt(text, at); sign == '+' || sign == '-' {
			at++
		}
		at = skipDigits(text, at)
	}
	return at
}

// skipDigits skips at least one digit.
func skipDigits(text []byte, at int) int {
	start := at
	for isDigit(byteAt(text, at)) {
		at++
	}
	if at == start {
		return invalid
	}
	return at
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func (d *document) form(v ref) byte {
	c := d.text[d.nodes[v].start]
	if c == '-' || isDigit(c) {
		return formNumber
	}
	return c
}

// source returns a scalar as it is written.
func (d *document) source(v ref) []byte {
	start := int(d.nodes[v].start)
	return d.text[start:skipScalar(d.text, start)]
}

// elements yields the values of an array, or the names and values of an object.
func (d *document) elements(of ref) iter.Seq[ref] {
	return func(yield func(ref) bool) {
		for v := of + 1; v < d.nodes[of].next && yield(v); v = d.nodes[v].next {
		}
	}
}

// fields yields the names and values of an object.
func (d *document) fields(of ref) iter.Seq2[ref, ref] {
	return func(yield func(name, value ref) bool) {
		for name := of + 1; name < d.nodes[of].next && yield(name, name+1); name = d.nodes[name+1].next {
		}
	}
}

// length returns the number of elements of an array, or of fields of an object.
func (d *document) length(of ref) (n int) {
	for range d.elements(of) {
		n++
	}
	if d.form(of) == formObject {
		return n / 2
	}
	return n
}

// pathTo returns the path to a value. For a name, it is the path to its object.
func (d *document) pathTo(target ref) (p path) {
	for outer := ref(0); outer != target; {
		index, inner := 0, outer+1
		for d.nodes[inner].next <= target {
			index, inner = index+1, d.nodes[inner].next
		}

		switch {
		case d.form(outer) == formArray:
			p = append(p, step{index: index})
		case index%2 == 0:
			return p
		default:
			quoted := d.source(inner - 1)
			p = append(p, step{name: string(runePrefix(quoted[1:len(quoted)-1], maxQuoted)), index: index / 2})
		}
		outer = inner
	}
	return p
}
