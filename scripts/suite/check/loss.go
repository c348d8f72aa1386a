package check

// Loss counts the deliveries that one workload lost to one cause, beside what the documentation allows.
type Loss struct {
	Workload string `json:"workload"`
	Cause    string `json:"cause"`
	Lost     int    `json:"lost"`
	// Total is the number of deliveries that the workload should have made.
	Total int `json:"total"`
	// Limit is the number that Rule allows in this run. It is nil if the rule gives no number.
	Limit *int `json:"limit"`
	// Rule states what may be lost, and Source is the page that says so.
	Rule   string `json:"rule"`
	Source string `json:"source"`
	// Planned is set for a loss near a planned step, with no fault nearby.
	Planned bool `json:"planned,omitempty"`
	// Missed is set if the deliveries were not due, because their subscriber was disconnected by a planned step. They do
	// not count as lost.
	Missed bool `json:"missed,omitempty"`
}

// Exceeded reports whether more was lost than the documentation allows.
func (l Loss) Exceeded() bool { return l.Limit != nil && l.Lost > *l.Limit }

// Bounded reports whether the run could have exceeded the limit.
func (l Loss) Bounded() bool { return l.Limit != nil && *l.Limit < l.Total }

// enforce adds a violation for each loss that exceeds its limit.
func (v *Verdict) enforce(losses ...Loss) {
	for _, l := range losses {
		if l.Exceeded() {
			v.addViolation("%s: %d deliveries were lost; the limit is %d", l.Cause, l.Lost, *l.Limit)
		}
	}
}

// SumLosses returns the lost and the expected deliveries of all workloads.
func SumLosses(losses []Loss) (lost, total int) {
	counted := map[string]bool{}
	for _, l := range losses {
		if !l.Missed {
			lost += l.Lost
		}
		if !counted[l.Workload] {
			counted[l.Workload], total = true, total+l.Total
		}
	}
	return lost, total
}

// lossesOf completes the losses of a workload that should have made total deliveries.
func lossesOf(name string, total int, losses ...Loss) []Loss {
	for i := range losses {
		losses[i].Workload, losses[i].Total = name, total
	}
	return losses
}

func crashLoss(lost, limit int) Loss {
	return Loss{Cause: "crash or power cut", Lost: lost, Limit: &limit, Source: "docs/use/delivery.md#crashes",
		Rule: "the events of the last second, and the next ones that waited for each subscriber being served"}
}

func spoolLoss(lost, limit int) Loss {
	return Loss{Cause: "removed node or faulty disk", Lost: lost, Limit: &limit, Source: "docs/use/delivery.md#when-events-are-dropped",
		Rule: "the events that were waiting on that node"}
}

func connectionLoss(c lossCounts) Loss {
	return Loss{Cause: "broken connection", Lost: c.connection, Limit: &c.connectionLimit, Source: "docs/migrate/icestorm.md",
		Rule: "the events that were on their way to a subscriber during the fault"}
}

func burstLoss(lost, limit int) Loss {
	return Loss{Cause: "node exit", Lost: lost, Limit: &limit, Source: "docs/use/delivery.md#crashes",
		Rule: "the events of a burst that had not arrived when its node exited"}
}

func natsLoss(lost, limit int) Loss {
	return Loss{Cause: "node or network fault", Lost: lost, Limit: &limit, Source: "docs/use/nats.md#failover-and-drain",
		Rule: "the messages published while a subscriber reconnects or its node is unreachable"}
}

func relayLoss(lost, limit int) Loss {
	return Loss{Cause: "node or network fault", Lost: lost, Limit: &limit, Source: "docs/use/routing.md#relay-messages-through-floe",
		Rule: "the messages sent near a fault of any node"}
}

func plannedLoss(lost int) Loss {
	return Loss{Cause: "planned step", Lost: lost, Limit: new(0), Planned: true, Source: "docs/reference/guarantees.md#delivery",
		Rule: "nothing"}
}

func missedWhileDisconnected(missed int) Loss {
	return Loss{Cause: "missed while disconnected", Lost: missed, Missed: true, Source: "docs/use/nats.md#failover-and-drain",
		Rule: "the messages published while a subscriber waits for its own node to return from a planned step"}
}

func unexplainedLoss(lost int) Loss {
	return Loss{Cause: "no fault explains it", Lost: lost, Limit: new(0), Source: "docs/reference/guarantees.md#delivery",
		Rule: "nothing"}
}
