package fsm

import (
	"net/netip"
	"slices"
)

// VacateApps records that the processes of apps have ended, by moving their IP addresses from [App.Control] to
// [App.Vacated]. An app keeps its serial and its host names, which may lead to its next process. The op skips an app that
// has registered again, or for which [View.MayVacate] is false. The result's Count is the number of apps that changed.
type VacateApps struct {
	Apps []AppRef `codec:"a"`
}

// Kind implements [Op].
func (VacateApps) Kind() Kind { return KindVacateApps }

// MayVacate reports whether [VacateApps] would take the IP addresses of an app. While a node is out, a restarted process
// may be unable to request its table, and has to be dialed. A replica that has ended is forgotten instead.
func (v *View) MayVacate(a App) bool {
	return len(v.Distribution.Out) == 0 && !a.Dialed && slices.ContainsFunc(a.Control, hasIP) && len(v.Replicas(a.Endpoint())) == 1
}

// Addresses returns the control addresses with which the app has registered, including the vacated ones.
func (a App) Addresses() []string {
	if len(a.Vacated) == 0 {
		return a.Control
	}
	return slices.Concat(a.Vacated, a.Control)
}

func hasIP(address string) bool {
	_, err := netip.ParseAddrPort(address)
	return err == nil
}

func (o VacateApps) apply(d *draft) (Result, error) {
	var r Result
	d.Apps = slices.Clone(d.Apps)
	for _, ref := range o.Apps {
		i, same := d.app(ref.Name, ref.Serial)
		if !same || !d.MayVacate(d.Apps[i]) {
			continue
		}

		a := &d.Apps[i]
		var names []string
		for _, address := range a.Control {
			if hasIP(address) {
				a.Vacated = append(a.Vacated, address)
			} else {
				names = append(names, address)
			}
		}
		a.Control = names
		r.Count++
	}

	d.syncDialed()
	return r, nil
}
