package api

import "fmt"

// EncryptLinksHint says how to encrypt the links to another cluster.
const EncryptLinksHint = "encryption needs TLS and --clusters-ca on all nodes of both clusters"

// NewLinkResult is the response to [NewLink]. Link itself stays comparable.
type NewLinkResult struct {
	Link
	// Warnings is the result of [Link.WarningsFor].
	Warnings []string `json:"warnings,omitempty"`
}

// DurabilityWarning returns the warning for a link from a durable topic to an ordinary one.
func (l Link) DurabilityWarning() string {
	return fmt.Sprintf("the link from the durable topic %q leads to %q, which is not durable, so its subscribers can lose "+
		"events; floe policy set makes it durable", l.From, l.To)
}

// EncryptionWarning returns the warning for a link that carries plaintext to another cluster, and otherwise "".
func (l Link) EncryptionWarning() string {
	if l.Encrypted == nil || *l.Encrypted {
		return ""
	}
	return fmt.Sprintf("the link from %q to %q is unencrypted; %s", l.From, l.To, EncryptLinksHint)
}

// WarningsFor returns all that floe link warns of, given that l is the response to req.
func (l Link) WarningsFor(req NewLink) (all []string) {
	if warning := l.EncryptionWarning(); warning != "" {
		all = append(all, warning)
	}
	if !req.Replace && l.Cost != req.Cost {
		all = append(all, fmt.Sprintf("the repaired link keeps its cost %d; --replace changes it", l.Cost))
	}
	if l.LowerSizeMax > 0 {
		all = append(all, fmt.Sprintf("the cluster of %q has a lower --message-size-max (%d bytes); the link drops larger events, "+
			"or sets them aside if %q is durable", l.To, l.LowerSizeMax, l.From))
	}
	if l.EndsDurability {
		all = append(all, l.DurabilityWarning())
	}
	if l.Warning != "" {
		all = append(all, l.Warning)
	}
	return all
}
