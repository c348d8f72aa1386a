package server

import (
	"net/url"
	"os"
	"strings"

	"floe/transport/ice/proto"
)

// allowedHosts returns the Host header values that loopback HTTP listeners accept: the machine's hostname, and the
// names in the node's settings.
func (o *options) allowedHosts() []string {
	var names []string
	if own, err := os.Hostname(); err == nil {
		short, _, _ := strings.Cut(own, ".")
		names = append(names, own, short)
	}
	for _, name := range o.AllowHosts {
		names = append(names, strings.TrimSpace(name))
	}
	for _, address := range append([]string{o.Advertise, o.IcePublished, o.RMRPublished, o.RTGPublished}, o.Join...) {
		if name := (&url.URL{Host: strings.TrimSpace(address)}).Hostname(); name != "*" {
			names = append(names, name)
		}
	}
	endpoints, _ := proto.ParseEndpoints(o.IcePublished) // empty if the flag is HOST[:PORT]
	for _, e := range endpoints {
		names = append(names, e.Host)
	}
	return names
}
