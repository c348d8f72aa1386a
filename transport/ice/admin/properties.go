package admin

import (
	"context"
	"maps"
	"strings"
	"sync"

	"floe/transport/ice/internal/adminconfig"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// properties is a Properties facet. As in IceStorm, any property can be set, and only metrics views change at once.
type properties struct {
	metrics      *metrics
	needsRestart func(property string) // may be nil

	mu      sync.Mutex
	current adminconfig.Facets
}

var propertiesType = newInterface("::Ice::PropertiesAdmin", map[string]server.Operation[*properties]{
	"getProperty":            {Do: (*properties).get},
	"getPropertiesForPrefix": {Do: (*properties).getForPrefix},
	"setProperties":          {Do: (*properties).set},
})

func (p *properties) get(_ context.Context, c *server.Call) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.Out = proto.AppendString(c.Out, p.current.Properties[c.In.String()])
	return c.In.Finish()
}

func (p *properties) getForPrefix(_ context.Context, c *server.Call) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.Out = proto.AppendStringDict(c.Out, withPrefix(p.current.Properties, c.In.String()))
	return c.In.Finish()
}

func withPrefix(all map[string]string, prefix string) map[string]string {
	found := maps.Clone(all)
	maps.DeleteFunc(found, func(name, _ string) bool { return !strings.HasPrefix(name, prefix) })
	return found
}

func (p *properties) set(_ context.Context, c *server.Call) error {
	changes := c.In.StringDict()
	if err := c.In.Finish(); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	next, err := p.current.With(changes)
	if err != nil {
		return err
	}
	for name := range changes {
		if rest, isView := strings.CutPrefix(name, "IceMX.Metrics."); isView {
			view, setting, _ := strings.Cut(rest, ".")
			p.metrics.redefine(view, next.Views, setting == "Disabled")
		} else if p.needsRestart != nil && next.Properties[name] != p.current.Properties[name] {
			p.needsRestart(name)
		}
	}
	p.current = next
	return nil
}
