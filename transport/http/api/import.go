package api

// ImportIceStorm is a request to add an IceStorm's topics, links and subscribers. Existing ones are left unchanged.
type ImportIceStorm struct {
	// Instance is the IceStorm's instance name. It must match the cluster's, or clients would not find their topics.
	Instance string   `json:"instance"`
	Topics   []string `json:"topics"`
	// Receivers are the links and subscribers, in the order in which to create them.
	Receivers []ImportReceiver `json:"receivers"`
	// Check requests a dry run, which only reports the changes.
	Check bool `json:"check,omitempty"`
	// Parts allows an import that is too large for one log entry to be split into several. It is then not atomic.
	Parts bool `json:"parts,omitempty"`
}

// ImportReceiver is a link or a subscriber of a topic.
type ImportReceiver struct {
	Topic string `json:"topic"`
	Link  bool   `json:"link,omitempty"`
	// Cost applies only to a link.
	Cost int32 `json:"cost,omitempty"`
	// Remote marks a link to another server with the same instance name. Without it, a target with that instance name
	// is a topic of this cluster.
	Remote bool `json:"remote,omitempty"`
	// Proxy is the proxy of the subscriber or of the link's target, in Ice encoding 1.1. It is base64 in JSON.
	Proxy []byte            `json:"proxy"`
	QoS   map[string]string `json:"qos,omitempty"`
}

// Imported is the response to [ImportIceStorm].
type Imported struct {
	// Changes lists the changes in the order in which they were, or would be, made. Op is create, link or subscribe,
	// and To names the link's target or the subscriber.
	Changes []Change `json:"changes"`
	// Kept describes existing links and subscribers that differ from the imported ones and were left unchanged.
	Kept []string `json:"kept"`
	// Warnings name the new subscribers whose addresses have no grant to subscribe. They get their events anyway.
	Warnings []string `json:"warnings,omitempty"`
	// Parts is the number of log entries that the changes need.
	Parts int `json:"parts"`
	// Applied is true if the changes were made, or if none were needed.
	Applied bool `json:"applied"`
	// Index is the Raft index that the response reflects.
	Index uint64 `json:"index"`
}

// ImportRouteManager is a request to import the state of rtmgr, the O-RAN route manager.
type ImportRouteManager struct {
	// Texts holds rtmgr's configuration file, its getdebuginfo response, or both.
	Texts []string `json:"texts"`
	// Check requests a dry run, which only reports the changes.
	Check bool `json:"check,omitempty"`
}

// RoutesImported is the response to [ImportRouteManager].
type RoutesImported struct {
	// Facts is a human-readable list of what was found.
	Facts []string `json:"facts"`
	// Notes is a human-readable list of what cannot be imported unchanged.
	Notes []string `json:"notes"`
	// Removed and Added are the records that were, or would be, removed and added, as in [RoutesDiff].
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
	// Changed is true if the import differs from the current state.
	Changed bool `json:"changed"`
	// Version is the version of the routes.
	Version uint64 `json:"version"`
	// Applied is true if the changes were made, or if none were needed.
	Applied bool `json:"applied"`
}
