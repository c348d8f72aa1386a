package http

import (
	"floe/fsm"
	"floe/transport/http/api"
)

// PlanImport returns the log entries that add what an IceStorm holds to v.
func PlanImport(v *fsm.View, held *api.ImportIceStorm) ([]fsm.Batch, error) {
	p := &importPlan{view: v, made: map[string]bool{}}
	if err := p.compare(held); err != nil {
		return nil, err
	}
	return p.parts()
}
