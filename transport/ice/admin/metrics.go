package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/transport/ice/internal/adminconfig"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// metrics is the Metrics facet of a service, or of IceBox if source is nil.
type metrics struct {
	service string
	source  Source

	mu    sync.Mutex
	views map[string]adminconfig.View
}

func newMetrics(views map[string]adminconfig.View, service string, source Source) *metrics {
	return &metrics{service: service, source: source, views: maps.Clone(views)}
}

var metricsType = newInterface("::IceMX::MetricsAdmin", map[string]server.Operation[*metrics]{
	"getMetricsViewNames":   {Do: (*metrics).names},
	"enableMetricsView":     {Do: (*metrics).toggle},
	"disableMetricsView":    {Do: (*metrics).toggle},
	"getMetricsView":        {Do: (*metrics).get},
	"getMapMetricsFailures": {Do: (*metrics).mapFailures},
	"getMetricsFailures":    {Do: (*metrics).failures},
})

func (m *metrics) names(_ context.Context, c *server.Call) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	byDisabled := map[bool][]string{}
	for _, name := range slices.Sorted(maps.Keys(m.views)) {
		disabled := m.views[name].Disabled
		byDisabled[disabled] = append(byDisabled[disabled], name)
	}
	c.Out = proto.AppendStrings(proto.AppendStrings(c.Out, byDisabled[true]), byDisabled[false])
	return c.In.Finish()
}

// view decodes a view's name, skips the given number of further string parameters, and looks the view up.
func (m *metrics) view(c *server.Call, more int) (string, adminconfig.View, error) {
	name := c.In.String()
	for range more {
		c.In.Bytes()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	view, known := m.views[name]
	err := c.In.Finish()
	if err == nil && !known {
		err = &proto.UserException{TypeID: "::IceMX::UnknownMetricsView"}
	}
	return name, view, err
}

func (m *metrics) toggle(_ context.Context, c *server.Call) error {
	name, view, err := m.view(c, 0)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	view.Disabled = string(c.Operation) == "disableMetricsView"
	m.views[name] = view
	return nil
}

func (m *metrics) get(_ context.Context, c *server.Call) error {
	_, view, err := m.view(c, 0)
	if err != nil {
		return err
	}
	result := map[string][]*group{}
	if !view.Disabled && m.source != nil {
		samples := collect(m.service, m.source)
		for kind, config := range view.Maps {
			result[kind] = groupSamples(&config, samples[kind])
		}
	}
	c.Out = appendView(proto.AppendInt64(c.Out, time.Now().UnixMilli()), result, c.In.Encoding())
	return nil
}

// mapFailures returns an empty list, because IceStorm records no failures in its two maps.
func (m *metrics) mapFailures(_ context.Context, c *server.Call) error {
	_, _, err := m.view(c, 1)
	c.Out = proto.AppendSize(c.Out, 0)
	return err
}

func (m *metrics) failures(_ context.Context, c *server.Call) error {
	_, _, err := m.view(c, 2)
	c.Out = proto.AppendSize(proto.AppendString(c.Out, ""), 0)
	return err
}

// redefine replaces or removes a view according to defined. The view stays enabled or disabled, unless toggled is set.
func (m *metrics) redefine(name string, defined map[string]adminconfig.View, toggled bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	view, exists := defined[name]
	if old, existed := m.views[name]; existed && !toggled {
		view.Disabled = old.Disabled
	}
	m.views[name] = view
	if !exists {
		delete(m.views, name)
	}
}
