package manager

import (
	"floe/fsm"
	"floe/transport/internal/brief"
)

// Problems describes why apps lack a route table.
func Problems(v *fsm.View) []string {
	var all, waiting []string
	if v.Routes.MapOnly && v.Routes.State().MEIDs.Len() > 0 {
		all = append(all, "there are RANs but no routes, so no table is sent: use --nbi-config, --routes-file or floe routes load")
	}
	for _, a := range v.Apps {
		if a.Dialed && a.Acked == 0 {
			waiting = append(waiting, a.Name)
		}
	}
	if len(waiting) > 0 {
		all = append(all, "RMR programs have not acknowledged a route table (see floe routes apps): "+brief.Join(waiting, ", "))
	}
	return all
}
