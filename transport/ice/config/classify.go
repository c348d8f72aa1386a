package config

import (
	"regexp"
	"slices"
	"strings"
)

var (
	iceNamespace = regexp.MustCompile(`(?i)^\W*(Ice|IceSSL|IceBox|IceMX|IceStorm|Ice(Locator)?Discovery|Floe)\.`)
	// processProperty matches the properties that only IceBox's own communicator can set.
	processProperty = regexp.MustCompile(`^(IceBox\.|Ice\.(Admin\.|PrintProcessId|Nohup))`)
	// boxProperty matches further properties that take effect when set in IceBox's configuration, even if no service
	// inherits them.
	boxProperty = regexp.MustCompile(`^Ice\.(Std|LogFile|PrintAdapterReady|ChangeUser)`)
)

// classify assigns each entry its verdict from the property table.
func (l *loader) classify() {
	for _, e := range l.plan.Entries {
		verdict, reason, warn := l.verdictFor(e)
		if e.Verdict == "" || e.Warn && e.Value != "" && verdict != Honoured {
			e.Mark(verdict, "%s", reason)
			e.Warn = e.Warn || warn
		}
	}
}

func (l *loader) verdictFor(e *Entry) (v Verdict, reason string, warn bool) {
	inBox, inService := l.box.properties[e.Name] == e, false
	var r *row
	for _, s := range l.services {
		inService = inService || s.properties[e.Name] == e
		if r == nil {
			r = lookUpRow(e.Name, s.prefix)
		}
	}
	switch {
	case e.Value == "":
		return Honoured, "an empty value clears the property", false
	case !inBox && !inService:
		return Irrelevant, "overridden by a later setting", false
	case r == nil:
		return l.verdictForUnknown(e)
	case e.Name == "Ice.Config":
		return Irrelevant, "ignored inside a file, as in Ice", true
	case slices.Contains(r.harmless, e.Value):
		return Irrelevant, "this value asks for nothing that floe lacks", false
	case r.verdict != Honoured:
	case processProperty.MatchString(e.Name):
		if !inBox && e.Name != "Ice.Admin.Enabled" && e.Name != "Ice.Admin.Facets" {
			return Unsupported, "floe reads this only from the configuration of IceBox, not of a service", true
		}
	case !inService && !boxProperty.MatchString(e.Name):
		lacking := slices.ContainsFunc(l.services, func(s *scope) bool { return s.properties[e.Name] == nil })
		return Honoured, "applies to IceBox itself; a service takes its own value, or this one with IceBox.InheritProperties=1", lacking
	}
	return r.verdict, r.reason, false
}

func (l *loader) verdictForUnknown(e *Entry) (v Verdict, reason string, warn bool) {
	ours := slices.ContainsFunc(l.services, func(s *scope) bool { return strings.HasPrefix(e.Name, s.prefix) })
	switch {
	case !ours && (serviceProperty.MatchString(e.Name) || lookUpRow(e.Name, "IceStorm.") != nil):
		return Irrelevant, "no IceStorm service in this configuration has this prefix", true
	case ours || iceNamespace.MatchString(e.Name):
		return Unsupported, "this property is not known and changes nothing", true
	}
	return Irrelevant, "IceStorm does not read this property", false
}
