package main

import (
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"

	"floe/transport/ice/proto"
)

var hostName = regexp.MustCompile(`^(\*|[\w.-]+)$`)

// newHostNames takes host names, separated by commas.
func newHostNames() *value {
	return &value{kind: "names", check: func(s string) (string, error) {
		for name := range strings.SplitSeq(s, ",") {
			if !hostName.MatchString(strings.TrimSpace(name)) {
				return "", fmt.Errorf("%q must be a host name without a scheme or port, or *", name)
			}
		}
		return s, nil
	}}
}

// allowedHosts lists the names that loopback HTTP listeners answer to: the
// machine's own, and those in the node's settings.
func (o *options) allowedHosts() []string {
	var names []string
	if own, err := os.Hostname(); err == nil {
		short, _, _ := strings.Cut(own, ".")
		names = append(names, own, short)
	}
	for _, flag := range append([]string{"allow-host", "bind", "advertise", "join", "ice-published", "rmr-published", "rtg-published"}, listenerNames...) {
		for address := range strings.SplitSeq(o.text(flag), ",") {
			if name := (&url.URL{Host: strings.TrimSpace(address)}).Hostname(); flag == "allow-host" || name != "*" && name != "off" {
				names = append(names, name)
			}
		}
	}
	endpoints, _ := proto.ParseEndpoints(o.text("ice-published")) // none if it is HOST[:PORT]
	for _, e := range endpoints {
		names = append(names, e.Host)
	}
	return names
}
