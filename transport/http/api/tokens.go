package api

import (
	"time"
)

// NewToken is a request to create a token.
type NewToken struct {
	// Name identifies the token's holder. It is optional for a join token.
	Name string `json:"name"`
	// Role is read, publish, operate or cluster. A join token has no role.
	Role string `json:"role,omitempty"`
	// Join requests a single-use token that lets one node join the cluster.
	Join bool `json:"join,omitempty"`
	// TTLSeconds is the token's lifetime. If it is 0, an access token never expires and a join token lasts an hour.
	TTLSeconds float64 `json:"ttl_seconds,omitempty"`
	// Grant, if set, limits the token to these permissions from the start.
	Grant *Permissions `json:"grant,omitempty"`
}

// Renewal is a request to give an access token a new secret.
type Renewal struct {
	Name string `json:"name"`
	// TTLSeconds is the lifetime of the new secret. If it is 0, that is the lifetime of the previous one.
	TTLSeconds float64 `json:"ttl_seconds,omitempty"`
}

// Token describes an access token or a join token. Secret is set only in the response to [NewToken] or [Renewal].
type Token struct {
	Name string `json:"name"`
	Role string `json:"role,omitempty"`
	Join bool   `json:"join,omitempty"`
	// Made is the creation time of the newest secret. Ends is its expiry time, omitted if it never expires.
	Made   time.Time  `json:"made"`
	Ends   *time.Time `json:"ends,omitempty"`
	Ended  bool       `json:"ended,omitempty"`
	Secret string     `json:"secret,omitempty"`
	// Former counts the earlier secrets that are still valid.
	Former int `json:"former,omitempty"`
	// Widens describes the access of a token that has just been added.
	Widens string `json:"widens,omitempty"`
}

// Keys lists the gossip encryption keys by id. An id reveals nothing about its key.
type Keys struct {
	Keys []Key `json:"keys"`
	// Silent lists the nodes that did not respond.
	Silent []string `json:"silent"`
}

// Key is one gossip encryption key. Nodes lists the nodes that have it, and Senders those that encrypt with it.
type Key struct {
	ID      string   `json:"id"`
	Nodes   []string `json:"nodes"`
	Senders []string `json:"senders"`
}

// KeyChange is a request to change the gossip encryption keys on all nodes.
type KeyChange struct {
	// Do is add, use or remove.
	Do string `json:"do"`
	// Key is the key to add: 16, 24 or 32 bytes.
	Key []byte `json:"key,omitempty"`
	// ID identifies the key to use or remove.
	ID string `json:"id,omitempty"`
}
