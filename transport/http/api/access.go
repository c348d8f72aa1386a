package api

// Permissions list, as NATS patterns, the topics on which each action is permitted.
type Permissions struct {
	Publish   []string `json:"publish"`
	Subscribe []string `json:"subscribe"`
	Manage    []string `json:"manage"`
}

// Grant limits one principal to the listed permissions.
type Grant struct {
	// Who is token:NAME, cert:NAME, cluster:NAME, an address range or "anonymous".
	Who string `json:"who"`
	Permissions
}

// GrantChanged is the response to setting or revoking a grant.
type GrantChanged struct {
	// Who is the principal in its canonical form.
	Who string `json:"who"`
	// Unsubscribed lists the Ice subscriptions that are no longer permitted, and so are removed. Cut is true if there
	// are too many to list.
	Unsubscribed []Change `json:"unsubscribed"`
	Cut          bool     `json:"cut,omitempty"`
	// Links lists up to 100 existing links over which the principal still receives events of topics that it may not
	// subscribe to.
	Links []Change `json:"links"`
	// Applied is false for a dry run.
	Applied bool `json:"applied"`
}

// Decision states whether a principal may perform an action on a topic.
type Decision struct {
	Allowed bool `json:"allowed"`
	// Grant is the principal whose grant applies, or "" if there is none.
	Grant string `json:"grant,omitempty"`
	// Reason is a human-readable explanation.
	Reason string `json:"reason"`
}

// RestoredAccess describes the tokens and grants after a restore.
type RestoredAccess struct {
	// Tokens and Grants are the numbers that were added from the backup.
	Tokens int `json:"tokens"`
	Grants int `json:"grants"`
	// Skipped lists the principals in the backup that this cluster already had, and left unchanged.
	Skipped []string `json:"skipped"`
	// Open is true if the API of this cluster needs no credentials.
	Open bool `json:"open"`
}
