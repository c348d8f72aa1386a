package check

// Loss counts the deliveries that one workload lost to one cause, beside what the documentation allows.
type Loss struct {
	Workload string `json:"workload"`
	Cause    string `json:"cause"`
	Lost     int    `json:"lost"`
	// Limit is the number that Rule allows in this run. It is nil if the rule gives no number.
	Limit *int `json:"limit"`
	// Rule states what may be lost, and Source is the page that says so.
	Rule   string `json:"rule"`
	Source string `json:"source"`
}

// Exceeded reports whether more was lost than the documentation allows.
func (l Loss) Exceeded() bool { return l.Limit != nil && l.Lost > *l.Limit }

func crashLoss(workload string, lost, limit int) Loss {
	return Loss{workload, "crash or power cut", lost, &limit,
		"the events of the last second, and 1,000 or one second's more for each subscriber being served",
		"docs/delivery.md#crashes"}
}

func spoolLoss(workload string, lost int) Loss {
	return Loss{workload, "removed node or faulty disk", lost, nil,
		"the events that were waiting on that node", "docs/delivery.md#when-events-are-dropped"}
}

func connectionLoss(workload string, lost int) Loss {
	return Loss{workload, "broken connection", lost, nil,
		"the events that were sent to a subscriber but not confirmed", "docs/icestorm.md"}
}

func burstLoss(lost int) Loss {
	return Loss{"bursts", "node exit", lost, nil,
		"the events of the last second, and those sent to a paused subscriber but not yet read",
		"docs/delivery.md#crashes"}
}

func natsLoss(lost int) Loss {
	return Loss{"nats", "node or network fault", lost, nil,
		"the messages published while a subscriber reconnects or its node is unreachable",
		"docs/nats.md#failover-and-drain"}
}

func unexplainedLoss(workload string, lost int) Loss {
	return Loss{workload, "no fault explains it", lost, new(0), "nothing", "docs/guarantees.md#delivery"}
}
