package metrics

import "floe/cluster/finding"

var (
	problemRaised = gauge("floe_problem", "1 while this node has a problem with that code, which fails floe status --check.", "code")
	warningRaised = gauge("floe_warning", "1 while this node has a warning with that code.", "code")
)

// findings exports one series for each public code. Anybody may read them, so they have no names, texts or counts.
func (s samples) findings(found finding.List) {
	for _, e := range finding.Table() {
		if e.Private {
			continue
		}
		f := problemRaised
		if e.Warning {
			f = warningRaised
		}
		s.put(f, boolValue(found.Has(e.Code)), string(e.Code))
	}
}
