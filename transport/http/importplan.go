package http

import (
	"floe/fsm"
	"floe/transport/http/api"
)

// PlanImport returns the log entries that add an IceStorm's topics, links and subscribers to v.
func PlanImport(v *fsm.View, held *api.ImportIceStorm) ([]fsm.Batch, error) {
	p := &importPlan{view: v, created: map[string]bool{}}
	if err := p.compare(held); err != nil {
		return nil, err
	}
	return p.parts()
}
