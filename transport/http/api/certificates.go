package api

import "time"

// CertificateList lists the unexpired certificates that running nodes have seen or that Ice subscriptions record.
type CertificateList struct {
	// Certificates is sorted by principal and expiry.
	Certificates []KnownCertificate `json:"certificates"`
	// Missing names the nodes whose certificates may be missing, because they did not respond.
	Missing []string `json:"missing"`
}

// KnownCertificate is the certificate of a client or a node.
type KnownCertificate struct {
	// Who is its principal.
	Who string `json:"who"`
	// ID identifies it for a revocation.
	ID string `json:"id"`
	// Role is its role, if that is known.
	Role string `json:"role,omitempty"`
	// CA identifies the key of its issuer, as floe cert show prints it for a CA.
	CA string `json:"ca"`
	// Ends is its expiry.
	Ends time.Time `json:"ends"`
	// Node is the running node whose current certificate it is, if any.
	Node string `json:"node,omitempty"`
	// Subscriptions counts the Ice subscriptions that record it.
	Subscriptions int `json:"subscriptions"`
	// Revoked is true if it was withdrawn.
	Revoked bool `json:"revoked"`
}
