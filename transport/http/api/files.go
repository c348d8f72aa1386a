package api

import (
	"crypto/sha256"
	"fmt"
	"unicode/utf8"
)

// File is a script, a route file, a Slice file or an undo file.
type File struct {
	Name string `json:"name"`
	// Text is the content. Data takes its place if the content is not UTF-8.
	Text string `json:"text,omitempty"`
	Data []byte `json:"data,omitempty"`
	// Included marks a Slice file that is read only where another includes it.
	Included bool `json:"included,omitempty"`
}

// NewFile returns a file with that content.
func NewFile(name, content string) File {
	if utf8.ValidString(content) {
		return File{Name: name, Text: content}
	}
	return File{Name: name, Data: []byte(content)}
}

// Content returns Text or Data.
func (f File) Content() string { return f.Text + string(f.Data) }

// Export holds the configuration of a cluster at one index.
type Export struct {
	Files []File `json:"files"`
	// Slice has further files: the Slice definitions, with their script. They stand apart because some are in a subdirectory,
	// and a program that keeps only the last part of each name would overwrite other files.
	Slice []File `json:"slice,omitempty"`
	Index uint64 `json:"index"`
	// Warnings name what the files leave out.
	Warnings []string `json:"warnings,omitempty"`
}

// ApplyFiles is a request to validate several files together, and then apply them.
type ApplyFiles struct {
	// Files has the Slice files too, as slice/NAME.ice, if a script has the command slice load.
	Files []File `json:"files"`
	// Prune removes what the files do not name, of each kind that they contain.
	Prune bool `json:"prune,omitempty"`
	// Only limits Prune to these kinds: topics, links, groups, meids, clusters, policies, grants, relay, listeners or slice.
	Only []string `json:"only,omitempty"`
	// Match limits Prune to the topics that match one of these NATS patterns, and to their outgoing links and groups.
	Match []string `json:"match,omitempty"`
	// AllowEmpty permits Prune although a file has no command.
	AllowEmpty bool `json:"allow_empty,omitempty"`
	// AllowWidening permits ending the access default deny. It also lets Prune, an export or an undo file widen access.
	AllowWidening bool `json:"allow_widening,omitempty"`
	// AllowLoss permits a policy that may discard queued durable events, and a change that clears latest values. It also
	// lets Prune or an export cut off running clients.
	AllowLoss bool `json:"allow_loss,omitempty"`
	// Takeover permits adding RMR listeners of which the cluster serves none yet, although another cluster may.
	Takeover bool `json:"takeover,omitempty"`
	// Check requests a dry run, which only reports the changes.
	Check bool `json:"check,omitempty"`
	// IfPlan is the Plan of a dry run. The request fails if it would make other changes than that listed.
	IfPlan string `json:"if_plan,omitempty"`
}

// Plan identifies the changes, for the IfPlan of [ApplyFiles].
func (d RoutesDiff) Plan() string {
	hash := sha256.New()
	for side, records := range [][]string{d.Removed, d.Added} {
		for _, record := range records {
			fmt.Fprintln(hash, side, record)
		}
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil))
}

// Loss describes the subscribers and queued events that a topic loses.
type Loss struct {
	Topic string `json:"topic"`
	// Subscribers are the identities of Ice subscribers, and Links the targets of links to an external IceStorm.
	Subscribers []string `json:"subscribers,omitempty"`
	Links       []string `json:"links,omitempty"`
	// Connected counts the NATS and HTTP clients that subscribe to a destroyed topic by name. Clients describes the first few.
	Connected int      `json:"connected,omitempty"`
	Clients   []string `json:"clients,omitempty"`
	// Discarded is set if events are queued for what is removed.
	Discarded *Discarded `json:"discarded,omitempty"`
}

// LinkChanges is a request to change links between local topics in order, until one change fails.
type LinkChanges struct {
	// Changes have the Op link, cost or unlink. cost also creates a missing link.
	Changes []Change `json:"changes"`
}

// ChangeOutcome is the outcome of one of [LinkChanges].
type ChangeOutcome struct {
	Error *Error `json:"error,omitempty"`
}
