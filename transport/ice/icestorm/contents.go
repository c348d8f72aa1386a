// Package icestorm reads the state of a real IceStorm, so that floe can import it. Start with [Contents], which
// [ParseExport] reads from a database export and [Ask] from a running service. [ParseProperty] reads a line of the
// service's properties file. [Contents.Export] is the way back.
package icestorm

import (
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"floe/topics"
	"floe/transport/ice/proto"
)

// Contents holds the topics, links and subscribers of one IceStorm.
type Contents struct {
	// Instance is the category of the topics' identities.
	Instance string
	// Topics lists the topic names in IceStorm's order.
	Topics []string
	// Receivers lists the links and subscribers in IceStorm's order.
	Receivers []Receiver
	// Left has one human-readable line for each item that cannot be imported.
	Left []string
	// Generation and Iteration are the position of a replica's last update. Each election begins a generation, and each
	// update an iteration. Generation is 0 unless the service has been in a replica group since it was last started.
	Generation, Iteration int64
	// Stamp identifies the export of floe from which the database descends, or is 0.
	Stamp int64
	// Own has proxies of the service's own topic and link objects, as a running service hands them out.
	Own struct{ Topic, Link proto.Proxy }
}

// Receiver is a link of a topic, or a subscriber.
type Receiver struct {
	Topic string
	Link  bool
	Cost  int32 // set for a link
	// Proxy is the subscriber's proxy or, for a link, the target topic's proxy.
	Proxy proto.Proxy
	QoS   map[string]string // set for a subscriber
	// LinkObject is the object to which a link sends events, as the target's server named it. [Ask] reads it once for
	// each server, so only its address is meaningful. It may be null.
	LinkObject proto.Proxy
}

const topicPrefix = "topic."

// dropUnsupported removes the items that floe cannot import, and describes them in Left.
func (c *Contents) dropUnsupported() {
	kept := map[string]bool{}
	c.Topics = slices.DeleteFunc(c.Topics, func(name string) bool {
		if err := topics.CheckName(name); err != nil {
			c.skip("topic %s: %v", quoted(name), err)
			return true
		}
		kept[name] = true
		return false
	})
	c.Receivers = slices.DeleteFunc(c.Receivers, func(r Receiver) bool {
		reason := r.skipReason(kept)
		if reason != "" {
			c.skip("%s: %s", r.name(), reason)
		}
		return reason != ""
	})
	said := map[string]bool{} // a skipped topic is reported once for each of its records
	c.Left = slices.DeleteFunc(c.Left, func(line string) bool {
		before := said[line]
		said[line] = true
		return before
	})
}

func (c *Contents) skip(format string, args ...any) {
	c.Left = append(c.Left, fmt.Sprintf(format, args...))
}

// ToItself reports whether r is a link to a topic with the same name as its source.
func (r *Receiver) ToItself() bool { return r.Link && r.Proxy.Identity.Name == topicPrefix+r.Topic }

// name describes the receiver for messages.
func (r *Receiver) name() string {
	if r.Link {
		return "link of topic " + quoted(r.Topic) + " to " + quoted(r.Proxy.Identity.String())
	}
	return "subscriber " + quoted(r.Proxy.Identity.String()) + " of topic " + quoted(r.Topic)
}

// skipReason returns the reason why r cannot be imported, or "".
func (r *Receiver) skipReason(kept map[string]bool) string {
	if !kept[r.Topic] {
		return "its topic can't be carried over"
	}
	if r.Proxy.IsNull() {
		return "it has no proxy"
	}
	for k, v := range r.QoS {
		if !utf8.ValidString(k) || !utf8.ValidString(v) {
			return "its QoS is not UTF-8 text"
		}
	}
	return ""
}

// quoted quotes a name for messages, and truncates a long one.
func quoted(name string) string {
	const most = 64
	if len(name) > most {
		return strconv.Quote(name[:most]) + "..."
	}
	return strconv.Quote(name)
}
