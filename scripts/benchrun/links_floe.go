package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// linkVariant is a way to link two floe clusters.
type linkVariant string

const (
	plainLink      linkVariant = "floe"
	tlsLink        linkVariant = "floe, TLS"
	oneAddressLink linkVariant = "floe, one address"
	durableLink    linkVariant = "floe, durable"
)

// unroutedIP has no route in the line's namespace, like the address of a node behind NAT.
const unroutedIP = "10.0.1.1"

// link starts a cluster at each site, and links the topics from east to west.
func (v linkVariant) link(ctx context.Context, r *lineRun) error {
	advertise := r.remoteIP()
	if v == oneAddressLink {
		advertise = unroutedIP
	}
	from, to := r.newNode(east), r.newNode(west, "--advertise", advertise)
	if v == tlsLink {
		if err := errors.Join(from.enableTLS(ctx), to.enableTLS(ctx)); err != nil {
			return err
		}
	}
	if err := errors.Join(from.startWithTopics(ctx, v == durableLink), to.startWithTopics(ctx, v == durableLink)); err != nil {
		return err
	}
	if err := from.command(ctx, "clusters", "add", "west", west.address(r.remoteIP(), peerPort)); err != nil {
		return err
	}
	var script []byte
	for _, topic := range r.allTopics() {
		script = fmt.Appendf(script, "link %s west/%[1]s\n", topic)
	}
	path := filepath.Join(r.dir, "links.txt")
	if err := os.WriteFile(path, script, 0o666); err != nil {
		return err
	}
	return from.command(ctx, "apply", path, "--timeout", "2m")
}

func (v linkVariant) measureStream(ctx context.Context, r *lineRun) (sample, error) {
	if err := v.link(ctx, r); err != nil {
		return nil, err
	}
	return r.measureLink(ctx)
}

func measureLinksWithNATS(ctx context.Context, r *lineRun) (sample, error) {
	if err := plainLink.link(ctx, r); err != nil {
		return nil, err
	}
	return r.measureNATS(ctx)
}
