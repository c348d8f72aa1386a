package server

import (
	"net"
	"net/netip"
	"regexp"

	"floe/transport/rmr/proto"
)

// dnsName requires a letter in the last label, so that a mistyped IP address does not pass as a name.
var dnsName = regexp.MustCompile(`^(\w[\w-]{0,62}\.)*(\w[\w-]*)?[A-Za-z][\w-]*\.?$`)

// checkAdvertise validates --advertise. It does not resolve the name, which for a container may appear only after
// startup.
func (o *options) checkAdvertise() error {
	if ip, err := netip.ParseAddr(o.Advertise); o.Advertise == "" || err == nil && !ip.IsUnspecified() {
		return nil
	}
	if len(o.Advertise) > 253 || !dnsName.MatchString(o.Advertise) {
		return usagef("--advertise %q must be an IP address or DNS name that others can reach, without a port", o.Advertise)
	}
	if len(o.at["rmr"]) == 0 || o.RMRPublished != "" {
		return nil
	}
	_, port, _ := net.SplitHostPort(o.at["rmr"][0]) // cannot fail: listenAt built the address
	if source := net.JoinHostPort(o.Advertise, port); len(source) > proto.MaxSource {
		return usagef("--advertise: %s exceeds RMR's limit of %d bytes; set --rmr-published to a shorter name or an IP, or use --rmr off", source, proto.MaxSource)
	}
	return nil
}
