package slice

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// document is JSON text with an index of its values. The encoding has another order than the text, and needs the length
// of a sequence before its elements; with the index, the encoder passes over a value of any size in one step.
type document struct {
	text  []byte
	nodes []node // in the order of the text; an object has one for each name and each value

	unread  bytes.Buffer // the decoder reads a Buffer in place, and would copy from any other reader
	decoder jsontext.Decoder
}

// ref is the index of a node. The whole text is 0.
type ref int32

type node struct {
	start, end int32 // in the text; an array or object has only its start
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

// lenient leaves repeated names and invalid UTF-8 to the encoder, whose errors name the member.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// setText replaces the text, and drops every reference to the previous one.
func (d *document) setText(text []byte) {
	d.text = text
	d.unread = *bytes.NewBuffer(text)
	d.decoder.Reset(&d.unread, lenient...)
}

// index reads a text of less than 2 GiB, which must be one JSON value.
func (d *document) index(text []byte) error {
	d.setText(text)
	d.reserve()

	err := d.readValue()
	if err == nil && isBlank(text[d.decoder.InputOffset():]) {
		return nil
	}

	// The decoder gives up at a depth of 10,000, before the encoder can apply its own limit.
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok && d.decoder.StackDepth() > maxDepth {
		parameter, _, _ := strings.Cut(strings.TrimPrefix(string(syntax.JSONPointer), "/"), "/")
		return fmt.Errorf("%s: %w", path{{name: parameter}}, errTooDeep)
	}
	return fmt.Errorf("the arguments are not JSON: %w", json.Unmarshal(text, new(json.RawMessage)))
}

// reserve empties the index, and makes room for the nodes of the text. Growing it would allocate twice as much.
func (d *document) reserve() {
	separators := 0
	for _, c := range []byte(",:[{") { // each node but the first follows one of these bytes
		separators += bytes.Count(d.text, []byte{c})
	}

	most := min(separators, len(d.text)/2) + 1
	if cap(d.nodes) < most {
		d.nodes = make([]node, 0, most)
	}
	d.nodes = d.nodes[:0]
}

// readValue adds the outermost value to the index, with its contents. It does not recurse, so depth costs no stack.
func (d *document) readValue() error {
	const none = -1
	open := ref(none) // the innermost array or object; until it is closed, its next is the one around it

	for {
		added := ref(len(d.nodes))
		switch d.decoder.PeekKind() {
		case '{', '[':
			if _, err := d.decoder.ReadToken(); err != nil {
				return err
			}
			d.nodes = append(d.nodes, node{start: int32(d.decoder.InputOffset()) - 1, next: open})
			open = added
		case '}', ']':
			if _, err := d.decoder.ReadToken(); err != nil {
				return err
			}
			closed := &d.nodes[open]
			open = closed.next
			closed.next = added
		default:
			scalar, err := d.decoder.ReadValue()
			if err != nil {
				return err
			}
			end := int32(d.decoder.InputOffset())
			d.nodes = append(d.nodes, node{start: end - int32(len(scalar)), end: end, next: added + 1})
		}

		if open == none {
			return nil
		}
	}
}

// isBlank reports whether a text has only the white space of JSON.
func isBlank(text []byte) bool { return len(bytes.TrimLeft(text, " \t\r\n")) == 0 }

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
	return d.text[d.nodes[v].start:d.nodes[v].end]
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
