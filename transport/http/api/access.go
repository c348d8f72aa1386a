package api

import "time"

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

// GrantChanged is the response to a change of a grant or of the access default, and to revoking a certificate.
type GrantChanged struct {
	// Who is the principal in its canonical form.
	Who string `json:"who"`
	// Unsubscribed lists the Ice subscriptions that are no longer permitted, and so are removed. Cut is true if there
	// are too many to list.
	Unsubscribed []Change `json:"unsubscribed"`
	Cut          bool     `json:"cut,omitempty"`
	// Scope is set for a dry run. It limits the change, like that of a plan.
	Scope string `json:"scope,omitempty"`
	// Discarded counts the queued events of those subscriptions by topic, as far as there was time.
	Discarded []Discarded `json:"discarded,omitempty"`
	// Links lists up to 100 existing links over which the principal still receives events of topics that it may not
	// subscribe to.
	Links []Change `json:"links"`
	// Removed and Added are the principal's old and new grant, as lines of a script, if they differ.
	Removed []string `json:"removed,omitempty"`
	Added   []string `json:"added,omitempty"`
	// Applied is false for a dry run.
	Applied bool `json:"applied"`
	// Widens describes the access that is gained, if any.
	Widens string `json:"widens,omitempty"`
	// Refusal is set in a dry run if the removal of the grant would be refused because it widens access.
	Refusal string `json:"refusal,omitempty"`
	// Warnings describe likely mistakes, such as a principal that no node knows.
	Warnings []string `json:"warnings,omitempty"`
	// Clients lists the connections that lose their access to topics when the access default becomes deny.
	Clients []Client `json:"clients,omitempty"`
	// IssuedBefore is set for the revocation of a name: its certificates work only if they are issued from then on, or are
	// among the ids in Spared.
	IssuedBefore time.Time `json:"issued_before,omitzero"`
	Spared       []string  `json:"spared,omitempty"`
}

// AccessDefault decides what a principal without a grant may do.
type AccessDefault struct {
	// Default is "allow" for all that its role permits, or "deny" for nothing unless its role is cluster.
	Default string `json:"default"`
}

// AccessPolicy describes what decides on access besides the grants.
type AccessPolicy struct {
	AccessDefault
	// Ungranted lists the principals without a grant: tokens, clusters, and the certificates that running nodes have seen.
	Ungranted []Ungranted  `json:"ungranted"`
	Revoked   []Revocation `json:"revoked"`
	// Warnings describe the grants that seem to be mistakes.
	Warnings []string `json:"warnings"`
}

// Ungranted is a principal without a grant.
type Ungranted struct {
	Who string `json:"who"`
	// Role is its highest role, if it has one.
	Role string `json:"role,omitempty"`
	// Unlimited is true if it may use all topics, and false if it may use none.
	Unlimited bool `json:"unlimited"`
}

// Revocation names a revoked certificate.
type Revocation struct {
	// ID is the first half of the SHA-256 of the certificate's signed part, in hexadecimal, as floe cert show prints it.
	// It may also be cert:NAME, for all certificates of that name that were issued so far.
	ID string `json:"id"`
	// Who is its principal and Ends its expiry, if they are known. The cluster may forget it after Ends.
	Who  string    `json:"who,omitempty"`
	Ends time.Time `json:"ends,omitzero"`
	// IssuedBefore is the time at which a name was revoked. A request must not set it.
	IssuedBefore time.Time `json:"issued_before,omitzero"`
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
	// Taken is true if the restore takes the backup's access, and false if the cluster keeps only its own.
	Taken bool `json:"taken"`
	// Tokens and Grants are the numbers that were added from the backup.
	Tokens int `json:"tokens"`
	Grants int `json:"grants"`
	// Skipped lists the principals in the backup that this cluster already had, and left unchanged.
	Skipped []string `json:"skipped"`
	// Open is true if the API of this cluster needs no credentials.
	Open bool `json:"open"`
}
