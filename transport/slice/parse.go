package slice

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"floe/transport/ice/proto"
)

// parser reads the definitions of one preprocessed file. Slice declares each name before its use, so one pass suffices.
type parser struct {
	cursor
	into  *Definitions
	names map[string]*definition
	scope string // the current module, such as ::Demo
	// enumerators has each enumerator by its name without the enum, such as ::Demo::red. It is nil if several have that name.
	enumerators map[string]*definition

	constantBytes int // of the constants and default values so far
}

func (p *parser) definition() {
	local := p.accept("local")
	switch word := p.next(); word.text {
	case ";":
	case "module":
		p.module()
	case "struct":
		p.structure()
	case "class":
		p.derivable(kindClass, local)
	case "interface":
		p.derivable(kindInterface, local)
	case "exception":
		p.derivable(kindException, local)
	case "enum":
		p.enum()
	case "sequence", "dictionary":
		d := &definition{kind: kindSequence}
		if p.expect("<"); word.text == "dictionary" {
			d.kind, d.key = kindDictionary, p.dataType()
			p.expect(",")
		}
		d.element = p.dataType()
		p.expect(">")
		if d.kind == kindDictionary {
			pair := []member{{name: "key", of: d.key, tag: required}, {name: "value", of: d.element, tag: required}}
			d.entry = &definition{kind: kindStruct, members: newMembers(pair)}
		}
		p.define(p.name(), d).seal()
		p.expect(";")
	case "const":
		of, name := p.dataType(), p.name()
		p.expect("=")
		value, _ := p.constant(of)
		p.define(name, &definition{kind: kindConstant, value: value})
		p.expect(";")
	default:
		word.unexpected("a definition")
	}
}

func (p *parser) module() {
	outer := p.scope
	if p.scope += "::" + p.name().text; strings.Count(p.scope, "::") > maxNesting || len(p.scope) > maxName {
		p.last.fail("modules are nested more than %d deep, or their names are longer than %d bytes", maxNesting, maxName)
	}
	for p.expect("{"); !p.closes(); {
		p.definition()
	}
	p.scope = outer
}

// closes reads the end of a block, if that is next.
func (p *parser) closes() bool {
	if p.done() {
		p.expect("}")
	}
	return p.accept("}")
}

func (p *parser) define(name token, d *definition) *definition {
	if d.name = p.scope + "::" + name.text; p.names[d.name] != nil {
		name.fail("%s is already defined", d.name)
	}
	p.into.budget.spend(definitionCost + len(d.name))
	p.names[d.name] = d
	return d
}

// lookUp searches the current module, and then those around it. It returns nil for an unknown name.
func (p *parser) lookUp(names map[string]*definition, name string) *definition {
	if strings.HasPrefix(name, "::") {
		return names[name]
	}
	for scope := p.scope; ; scope = scope[:max(0, strings.LastIndex(scope, "::"))] {
		p.into.budget.spend(len(scope) + len(name))
		if d, found := names[scope+"::"+name]; found || scope == "" {
			return d
		}
	}
}

// reference reads the name of a built-in type or an earlier definition.
func (p *parser) reference() *definition {
	keyword, name := p.peek().text, p.name()
	d := p.lookUp(p.names, name.text)
	if d == nil || keyword != "Value" && builtins[keyword] != nil { // before Ice 3.7, Value was an ordinary name
		d = builtins[keyword]
	}
	if d == nil {
		d = p.lookUp(p.enumerators, name.text)
	}
	if d == nil {
		name.fail("%s is not defined", name.text)
	}
	p.into.budget.spend(len(d.name))
	return d
}

func (p *parser) dataType() *definition {
	d := p.reference()
	switch {
	case d.kind == kindConstant || d.kind == kindException:
		p.last.fail("%s is not a data type", d.name)
	case (d.kind == kindInterface || d.kind == kindClass) && p.accept("*"):
		return proxyType
	case d.kind == kindInterface: // passed by value
		return anyClass
	}
	return d
}

func (p *parser) structure() {
	name, d := p.name(), &definition{kind: kindStruct}
	if p.body(d); len(d.members.all) == 0 { // the decoder relies on each value taking at least one byte
		name.fail("the struct %s has no members", name.text)
	}
	for _, m := range d.members.all {
		if m.of.size == 0 {
			d.size = 0
			break
		}
		d.size = min(d.size+m.of.size, maxOutput)
	}
	p.define(name, d).seal() // only now, so that it cannot contain itself
}

// derivable reads a class, an interface or an exception, or a forward declaration.
func (p *parser) derivable(k kind, local bool) {
	name := p.name()
	d, declaration := p.names[p.scope+"::"+name.text], p.accept(";")
	if compatible := d != nil && d.kind == k && (d.forward || declaration); !compatible {
		d = p.define(name, &definition{kind: k, forward: true})
	}
	if declaration {
		return
	}
	if k == kindClass && p.accept("(") {
		d.compactID = new(p.ordinal())
		p.expect(")")
	}
	if p.accept("extends") || p.accept(":") {
		if p.bases(d, k); k == kindClass {
			d.parent = d.bases[0]
			p.checkAncestors(d)
		}
	}
	if p.accept("implements") {
		p.bases(d, kindInterface)
	}
	p.body(d)
	d.forward = false
	if d.seal(); local || k == kindException {
		return
	}
	p.into.interfaces = append(p.into.interfaces, d)
	if p.into.addOperations(d); k == kindClass {
		p.into.classes.addName(d)
		p.into.addClass(d.name, d)
		if d.compactID != nil {
			p.into.addClass(strconv.Itoa(*d.compactID), d)
		}
	}
}

// checkAncestors bounds the time that the codec takes to find a member of a class.
func (p *parser) checkAncestors(class *definition) {
	ancestors := 0
	for base := class.parent; base != nil; base = base.parent {
		ancestors++
	}
	if ancestors > maxNesting {
		p.last.fail("%s has more than %d base classes", class.name, maxNesting)
	}
}

func (p *parser) bases(d *definition, k kind) {
	for more := true; more; more = k == kindInterface && p.accept(",") {
		base := p.reference()
		if base.kind != k || base.forward || base == anyClass {
			p.last.fail("%s cannot inherit from %s, which is of another kind or only declared", d.name, base.name)
		}
		d.bases = append(d.bases, base)
	}
}

// memberList collects members, whose names and tags must be distinct.
type memberList struct {
	declared []member
	taken    map[any]bool
}

func (l *memberList) add(name token, m member) {
	if l.taken == nil {
		l.taken = map[any]bool{}
	}
	if l.taken[name.text] || l.taken[m.tag] {
		name.fail("the name or the tag of %s is already in use", name.text)
	}
	l.taken[name.text], l.taken[m.tag] = true, m.tag != required
	m.name = name.text
	l.declared = append(l.declared, m)
}

// body reads the data members and operations of d.
func (p *parser) body(d *definition) {
	var list memberList
	for p.expect("{"); !p.closes(); p.expect(";") {
		mode := proto.ModeNormal
		if p.accept("idempotent") {
			mode = proto.ModeIdempotent
		} else if p.accept("nonmutating") { // a keyword of early Ice releases
			mode = proto.ModeNonmutating
		}
		m := member{tag: p.tag()}
		if m.tag != required && d.kind == kindStruct {
			p.last.fail("a struct cannot have optional members")
		}
		if !p.accept("void") {
			m.of = p.dataType()
		}
		name := p.name()
		if m.of == nil || d.kind == kindInterface || p.peek().text == "(" {
			if d.kind != kindInterface && d.kind != kindClass {
				name.fail("only interfaces and classes have operations")
			}
			in, hasOutput := p.signature()
			d.operations = append(d.operations, &operation{name: name.text, owner: d.name, at: name, mode: mode,
				parameters: in, digest: in.digest(), returns: m.of != nil || hasOutput})
			continue
		}
		if p.accept("=") {
			_, m.fallback = p.constant(m.of)
		}
		p.into.budget.spend(memberCost)
		if _, inherited := d.parent.findInherited([]byte(name.text)); inherited { // a JSON object could not hold both
			name.fail("a base class already has a member %s", name.text)
		}
		list.add(name, m)
	}
	d.members = newMembers(list.declared)
}

// signature reads what follows the name of an operation, and returns the input parameters.
func (p *parser) signature() (_ members, hasOutput bool) {
	var in, out memberList
	p.expect("(")
	for more := p.peek().text != ")"; more; more = p.accept(",") {
		list := &in
		if p.accept("out") {
			list = &out
		}
		m := member{tag: p.tag(), of: p.dataType()}
		list.add(p.name(), m)
	}
	p.expect(")")
	for more := p.accept("throws"); more; more = p.accept(",") {
		p.name()
	}
	return newMembers(in.declared), len(out.declared) > 0
}

func (p *parser) tag() int {
	if !p.accept("optional") {
		return required
	}
	p.expect("(")
	tag := p.ordinal()
	p.expect(")")
	return tag
}

func (p *parser) enum() {
	name := p.name()
	d := p.define(name, &definition{kind: kindEnum, enumerators: map[int]string{}, ordinals: map[string]int{}})
	p.expect("{")
	for n, more := 0, true; more && p.peek().text != "}"; n, more = n+1, p.accept(",") {
		e := p.name()
		if p.accept("=") {
			n = p.ordinal()
		}
		if d.enumerators[n] != "" || n > math.MaxInt32 {
			e.fail("the value %d of %s is already in use or out of range", n, e.text)
		}
		d.enumerators[n], d.ordinals[e.text], d.maxOrdinal = e.text, n, max(d.maxOrdinal, n)
		short := p.scope + "::" + e.text
		e.text = name.text + "::" + e.text
		constant := p.define(e, &definition{kind: kindConstant, value: json.Number(strconv.Itoa(n))})

		if _, taken := p.enumerators[short]; taken {
			constant = nil
		}
		p.enumerators[short] = constant
	}
	p.expect("}")
	d.seal()
}

// ordinal reads a tag, a compact id or the value of an enumerator.
func (p *parser) ordinal() int {
	number, _ := p.literal().(json.Number)
	n, err := strconv.ParseUint(string(number), 10, 31)
	if err != nil {
		p.last.unexpected("an integer from 0 to 2147483647")
	}
	return int(n)
}

// constant reads a value of the given type, and also returns its encoding.
func (p *parser) constant(of *definition) (value any, encoded []byte) {
	if !of.isScalar() {
		p.last.fail("a constant or default value cannot have the type %s", of.name)
	}

	name := unscoped(strings.ReplaceAll(p.peek().text, `\`, ""))
	if _, isEnumerator := of.ordinals[name]; isEnumerator {
		p.next()
		value = name
	} else {
		value = p.literal()
	}

	encoded, err := encodeConstant(of, value)
	if err != nil {
		p.last.fail("%v", err)
	}

	// Each use of a long constant or macro makes a copy.
	p.constantBytes += len(encoded)
	if p.constantBytes > maxFile {
		p.last.fail("the constants and default values take more than %d bytes", maxFile)
	}
	return value, encoded
}

// literal reads a literal or the name of a constant.
func (p *parser) literal() any {
	switch t := p.peek(); {
	case p.accept("true"), p.accept("false"):
		return t.text == "true"
	case t.isString():
		var s strings.Builder
		for p.peek().isString() {
			p.into.budget.spend(16 * len(p.peek().text))
			if s.WriteString(p.next().unquote()); s.Len() > maxFile {
				t.fail("the string is longer than %d bytes", maxFile)
			}
		}
		return s.String()
	case t.isName():
		d := p.reference()
		if d.kind != kindConstant {
			t.fail("%s is not a constant", d.name)
		}
		if text, isString := d.value.(string); isString { // each use is checked and hashed
			p.into.budget.spend(16 * len(text))
		}
		return d.value
	}
	text := p.next().text
	if text == "-" || text == "+" {
		text += p.next().text
	}
	if n, err := strconv.ParseInt(text, 0, 64); err == nil {
		return json.Number(strconv.FormatInt(n, 10))
	}
	text = strings.TrimRight(text, "fF")
	if _, err := strconv.ParseFloat(text, 64); err != nil {
		p.last.unexpected("a value")
	}
	return json.Number(text)
}
