package nbi

import (
	"context"
	"time"

	"floe/routing/derive"
	"floe/transport/internal/brief"
)

// Problems describes what an operator should know about the derived routes.
func Problems(f *derive.Facts) []string {
	var all, running []string
	for _, x := range f.XApps() {
		for _, in := range x.Instances {
			if in.Status == unlisted {
				running = append(running, x.Name+" ("+in.Endpoint()+")")
			}
		}
	}
	if len(running) > 0 {
		all = append(all, "xApps that appmgr no longer lists keep their routes while they are reachable; register them again: "+brief.Join(running, ", "))
	}
	// Without a configuration the platform's routes come from a route file.
	if omitted := f.Omitted(); len(omitted) > 0 && !f.Config().Empty() {
		all = append(all, "routes are left out: "+brief.Join(omitted, "; "))
	}
	return all
}

// logOmitted logs the routes that are left out when that list changes, at most
// once per polling interval.
func (s *Sources) logOmitted(ctx context.Context) {
	for logged := ""; ctx.Err() == nil; pause(ctx, nil, time.Second) {
		changed := s.config.Group.Changed()
		text := brief.Join(s.config.Group.View().Routes.Facts.Omitted(), "; ")
		if text != logged && text != "" {
			s.log.Warn("routes are left out", "routes", text)
			pause(ctx, nil, s.config.Every)
		}
		logged = text
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
