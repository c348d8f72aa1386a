package slice

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"floe/transport/ice/proto"
)

// maxProxy limits a proxy in bytes, both encoded and as a string. A parsed proxy takes up to 40 times that size.
const maxProxy = 64 << 10

// proxy reads a proxy of at most maxProxy bytes.
func (d *decoder) proxy() proto.Proxy {
	start := d.in.Offset()
	end := min(start+maxProxy, len(d.encaps))
	in := proto.NewDecoder(d.encaps[:end], d.in.Encoding())
	in.MoveTo(start)

	p := in.Proxy()
	if err := in.Err(); err != nil && end < len(d.encaps) {
		d.path.fail("%v, in a proxy that may take %d bytes", err, maxProxy)
	} else if err != nil {
		d.path.fail("%v", err)
	}
	d.in.MoveTo(in.Offset())
	return p
}

func (d *decoder) checkProxy() {
	d.check()
	p := d.proxy()
	if p.IsNull() || d.checked {
		return
	}

	text := p.String()
	d.checkText([]byte(text))
	if d.dialect == forPrograms && !standsFor(text, &p) {
		d.path.fail("no string stands for the proxy %.100q", text)
	}
}

func (e *encoder) proxy(v ref) {
	var p proto.Proxy
	if e.doc.form(v) != formNull {
		e.expect(v, formString, "a proxy string or null")
		var err error
		if p, err = parseProxy(string(e.string(v))); err != nil {
			e.fail(v, "%s", abridge(err.Error()))
		}
	}

	if e.dialect == forPrograms && !p.IsNull() && !standsFor(p.String(), &p) {
		e.fail(v, "a subscriber could not get the proxy %.100q as a string", e.string(v))
	}
	e.out = proto.AppendProxy(e.out, &p, proto.Encoding11)
}

// standsFor reports whether a proxy and its string can each be converted to the other. The encoding admits proxies that
// the syntax does not, and Ice does not quote all that it should.
func standsFor(text string, p *proto.Proxy) bool {
	parsed, err := parseProxy(text)
	if err != nil || !utf8.ValidString(text) {
		return false
	}

	encoded := proto.AppendProxy(nil, p, proto.Encoding11)
	return len(encoded) <= maxProxy && bytes.Equal(encoded, proto.AppendProxy(nil, &parsed, proto.Encoding11))
}

func parseProxy(text string) (proto.Proxy, error) {
	if len(text) > maxProxy {
		return proto.Proxy{}, fmt.Errorf("the proxy is longer than %d bytes", maxProxy)
	}
	return proto.ParseProxy(text)
}
