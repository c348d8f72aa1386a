// Package proxies compares Ice proxies in the form in which subscriptions store them.
package proxies

import (
	"bytes"

	"floe/transport/ice/proto"
)

// SameObject reports whether two proxies lead to the same object at the same addresses. They may differ in how they call
// it: in their mode, timeouts and compression.
func SameObject(a, b []byte) bool { return bytes.Equal(target(a), target(b)) }

func target(encoded []byte) []byte {
	d := proto.NewDecoder(encoded, proto.Encoding11)
	p := d.Proxy()
	if d.Err() != nil {
		return encoded
	}
	p.Mode = proto.Twoway
	for i := range p.Endpoints {
		p.Endpoints[i].Timeout = proto.Infinite
		p.Endpoints[i].Compress = false
	}
	return proto.AppendProxy(nil, &p, proto.Encoding11)
}
