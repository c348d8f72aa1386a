package config

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"

	"floe/transport/ice/internal/adminconfig"
	"floe/transport/ice/proto"
)

func (l *loader) planAdmin() {
	box := &l.box
	a := &Admin{Manager: box.adapter("IceBox.ServiceManager")}
	if box.adminEnabled() {
		a.Object = box.adapter("Ice.Admin")
	} else {
		box.properties["Ice.Admin.Endpoints"].Mark(Irrelevant, "Ice.Admin.Enabled turns the admin object off")
	}
	if a.Object.From == nil && a.Manager.From == nil {
		return
	}
	locator := &a.Object.Registration.Locator
	if locator.IsNull() {
		*locator, _ = box.defaultLocator()
	}
	if a.Object.From != nil && !locator.IsNull() {
		a.ServerID = box.text("Ice.Admin.ServerId")
	}
	for _, adapter := range []*Adapter{&a.Object, &a.Manager} {
		adapter.MessageSizeMax = cmp.Or(adapter.MessageSizeMax, box.messageSize("Ice.MessageSizeMax"))
	}
	a.Communicator = box.communicator()
	a.Heartbeat, _ = box.heartbeat(a.Object.Name, a.Manager.Name)
	a.Config = adminconfig.Config{
		// Without an instance name the category is random, so that a client cannot guess the proxy.
		Identity:        proto.Identity{Name: "admin", Category: cmp.Or(box.text("Ice.Admin.InstanceName"), rand.Text())},
		ManagerIdentity: proto.Identity{Name: "ServiceManager", Category: cmp.Or(box.text("IceBox.InstanceName"), "IceBox")},
		Box:             box.facets(),
	}
	for _, s := range l.services {
		service := adminconfig.Service{Name: s.name, Facets: s.facets(),
			Shared: box.number(sharedPrefix+s.name, 0) > 0, Hidden: !s.adminEnabled()}
		if s.properties["Ice.Admin.Facets"] == box.properties["Ice.Admin.Facets"] {
			service.Only = nil
		}
		a.Config.Services = append(a.Config.Services, service)
	}
	l.plan.Admin = a
}

func (s *scope) adminEnabled() bool {
	return s.text("Ice.Admin.Enabled") == "" || s.number("Ice.Admin.Enabled", 0) > 0
}

var (
	secretName = regexp.MustCompile(`(?i)pass|pwd|secret|token|credential|key$|\.context\.`)
	// secretValue matches secrets in connection strings and URLs.
	secretValue = regexp.MustCompile(`(?i)(pass|pwd|secret|token)\w*\s*=|://[^/]*:[^/]*@`)
)

func (s *scope) facets() adminconfig.Facets {
	f := adminconfig.Facets{Only: s.list("Ice.Admin.Facets"), Properties: map[string]string{}, Views: s.views(),
		With: s.facetsWith}
	for name, e := range s.properties {
		if strings.HasPrefix(name, servicePrefix) { // the arguments may contain secret properties
			entryPoint, _, _ := strings.Cut(e.Value, "--")
			f.Properties[name] = strings.TrimRight(entryPoint, " \t\"'")
		} else if !secretName.MatchString(name) && !secretValue.MatchString(e.Value) {
			f.Properties[name] = e.Value
		}
	}
	return f
}

// facetsWith implements adminconfig.Facets.With.
func (s *scope) facetsWith(changes map[string]string) (adminconfig.Facets, error) {
	next := scope{properties: properties{}}
	for name, e := range s.properties {
		next.add(&Entry{Name: name, Value: e.Value})
	}
	for name, value := range changes {
		next.add(&Entry{Name: name, Value: value})
	}
	f := next.facets()
	for _, e := range next.under("") {
		if e.Verdict == Refused {
			return f, fmt.Errorf("%s: %s", e.Name, e.Reason)
		}
	}
	return f, nil
}

// views reads the metrics views from the IceMX.Metrics properties. If a view configures maps explicitly, it has only
// those maps.
func (s *scope) views() map[string]adminconfig.View {
	const metrics = "IceMX.Metrics."
	views := map[string]adminconfig.View{}
	for _, e := range s.under(metrics) {
		name, _, _ := strings.Cut(e.Name[len(metrics):], ".")
		if _, seen := views[name]; seen {
			continue
		}
		prefix := metrics + name + "."
		view := adminconfig.View{Disabled: s.number(prefix+"Disabled", 0) > 0, Maps: map[string]adminconfig.Map{}}
		for _, kind := range []string{adminconfig.TopicMap, adminconfig.SubscriberMap} {
			own := prefix + "Map." + kind + "."
			if len(s.under(prefix+"Map.")) == 0 {
				view.Maps[kind] = s.metricsMap(prefix)
			} else if len(s.under(own)) > 0 && s.number(own+"Disabled", 0) <= 0 {
				view.Maps[kind] = s.metricsMap(own)
			}
		}
		views[name] = view
	}
	return views
}

func (s *scope) metricsMap(prefix string) adminconfig.Map {
	return adminconfig.Map{GroupBy: cmp.Or(s.text(prefix+"GroupBy"), "id"),
		Accept: s.filters(prefix + "Accept."), Reject: s.filters(prefix + "Reject.")}
}

func (s *scope) filters(prefix string) map[string]*regexp.Regexp {
	filters := map[string]*regexp.Regexp{}
	for _, e := range s.under(prefix) {
		if re, err := regexp.Compile(e.Value); err != nil {
			e.Mark(Refused, "%v", err)
		} else {
			filters[e.Name[len(prefix):]] = re
		}
	}
	return filters
}
