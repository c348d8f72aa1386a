package server

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/hashicorp/go-hclog"

	"floe/cmd/node/internal/server/filesync"
	"floe/routing"
)

// CheckFiles reads the certificates, keys and other files that a node needs in order to start with c, which must have
// passed [Config.Check]. It opens no socket and writes nothing.
func (c Config) CheckFiles() error {
	o, err := readOptions(c)
	if err != nil {
		return err
	}
	n := &Node{options: o, log: hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off})}
	_, err = oldManagerFile(o.NBIConfig)
	return errors.Join(n.openTLS(), err)
}

// CheckRouteFiles returns an error for each route file that would not load. A node starts nevertheless.
func (c Config) CheckRouteFiles() error {
	var errs []error
	log, options := hclog.NewNullLogger(), routing.Options{RefuseReserved: c.RefuseReserved}
	if c.SeedRoutes != "" {
		if err := (&filesync.Seed{Path: c.SeedRoutes, Limit: RoutesLimit, Options: options}).Check(); err != nil {
			errs = append(errs, fmt.Errorf("seed-routes %s would not load: %w", c.SeedRoutes, err))
		}
	}
	if c.RoutesFile != "" {
		if err := (&filesync.Routes{Path: c.RoutesFile, Limit: RoutesLimit, Options: options, Log: log}).Check(); err != nil {
			errs = append(errs, fmt.Errorf("routes-file %s would not load: %w", c.RoutesFile, err))
		}
	}
	return errors.Join(errs...)
}

// CheckOverlaps returns an error for each pair of listeners that would use the same port on one address.
// c must have passed [Config.Check]. It opens no socket.
func (c Config) CheckOverlaps() error {
	o, err := readOptions(c)
	if err != nil {
		return err
	}
	var errs []error
	for i, first := range ListenerNames {
		for _, second := range ListenerNames[i+1:] {
			for _, a := range o.at[first] {
				for _, b := range o.at[second] {
					if overlap(a, b) {
						errs = append(errs, fmt.Errorf("--%s %s and --%s %s use the same port", first, a, second, b))
					}
				}
			}
		}
	}
	return errors.Join(errs...)
}

// overlap reports whether two listen addresses have the same port, and the same IP address or a wildcard.
func overlap(first, second string) bool {
	a, errA := netip.ParseAddrPort(first)
	b, errB := netip.ParseAddrPort(second)
	if errA != nil || errB != nil || a.Port() == 0 || a.Port() != b.Port() || a.Addr().Is4() != b.Addr().Is4() {
		return false
	}
	return a == b || a.Addr().IsUnspecified() || b.Addr().IsUnspecified()
}
