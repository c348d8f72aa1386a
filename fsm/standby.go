package fsm

// SetStandby switches standby mode on or off; see [Distribution.Standby].
type SetStandby struct {
	On bool `codec:"on,omitempty"`
}

// Kind implements [Op].
func (SetStandby) Kind() Kind { return KindSetStandby }

func (o SetStandby) subject() string {
	if o.On {
		return "on"
	}
	return "off"
}

func (o SetStandby) apply(d *draft) (Result, error) {
	d.setStandby(o.On)
	return Result{Version: d.TableVersion()}, nil
}

func (d *draft) setStandby(on bool) {
	if to := &d.Distribution; to.Standby != on {
		to.Standby, to.Switched, to.Version = on, d.at, d.at
		to.Copy = false
	}
}

// hasVersion6Routing reports whether the snapshot has routing state that a binary before [Version6] would drop.
func (h *snapshotHeader) hasVersion6Routing() bool {
	switched := h.Distribution != nil && h.Distribution.Switched != 0
	exceptions := h.Facts != nil && len(h.Facts.Exceptions) > 0
	pruned := h.Routes != nil && h.Routes.FirstPruned != 0
	return switched || exceptions || pruned
}
