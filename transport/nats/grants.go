package nats

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"floe/topics/access"
	"floe/transport/native"
)

// checkPublish applies the client's role and grant to a PUB or HPUB, and returns the subjects under which the message
// travels, without the prefix for JSON. If they forbid it, it replies with an error and returns false.
func (c *conn) checkPublish(subject, reply []byte) (to, replyTo []byte, ok bool) {
	to = subject
	// A JetStream request reaches no subscriber. A denial would make it time out, and suggest that a wider grant helps.
	if !isJetStreamRequest(subject, reply) {
		if to, ok = c.checkDestination(subject); !ok {
			return nil, nil, false
		}
	}
	if len(reply) == 0 {
		return to, nil, true
	}
	replyTo, ok = c.checkReply(reply)
	return to, replyTo, ok
}

// checkReply is the part of checkPublish that concerns the reply subject.
func (c *conn) checkReply(reply []byte) (replyTo []byte, ok bool) {
	if _, asJSON := cutJSONPrefix(reply); asJSON {
		c.reply(explainedViolation("Publish with Reply of", string(reply), errJSONReply))
		return nil, false
	}
	replyTo, err := c.client.ReplySubject(native.NodeReply(reply))
	if err != nil {
		c.deny(err, violation("Publish with Reply of", string(reply)))
		return nil, false
	}
	return replyTo, true
}

// checkDestination is the part of checkPublish that concerns the message's own subject.
func (c *conn) checkDestination(written []byte) (to []byte, ok bool) {
	if !c.checkRole(written) {
		return nil, false
	}
	subject, _ := cutJSONPrefix(written)
	// An answer to a request starts with an underscore, and may have to be translated.
	if c.access.MayPublishSubject(subject) && (len(subject) == 0 || subject[0] != '_') {
		return subject, true
	}
	to, err := c.client.Destination(subject)
	if denial, denied := errors.AsType[*access.Denial](err); denied {
		prefix := written[:len(written)-len(subject)] // clients find their request by the subject
		c.deny(denial, violation("Publish to", string(prefix)+denial.What))
		return nil, false
	}
	return to, true
}

// checkRole replies with an error and returns false if the client's role may not publish.
func (c *conn) checkRole(subject []byte) bool {
	if !c.mayPublish.Load() {
		name, _ := cutJSONPrefix(subject)
		c.deny(c.roleDenial(string(name)), roleViolation(string(subject)))
		return false
	}
	return true
}

// roleDenial is the error to report for a client whose role may not publish.
func (c *conn) roleDenial(subject string) error {
	d := c.applied.Load()
	denial := &access.Denial{Who: cmp.Or(d.Client.Name, access.Anonymous), Action: access.Publish, What: subject}
	return fmt.Errorf("%w: it has the role %s, and publishing needs the role publish", denial, d.Role)
}

// roleViolation is the violation of a client whose role may not publish. A reply's subject would not tell a service
// what it lacks, so the text then names the role.
func roleViolation(subject string) string {
	if !strings.HasPrefix(subject, "_INBOX") {
		return violation("Publish to", subject)
	}
	return protocolError(fmt.Sprintf("Permissions Violation for Publish to %q: a reply needs the role publish", subject)).line()
}

// subscriptionViolation is the violation of a SUB, with a reason unless that is empty. Clients find the subscription by
// its queue group, and by its subject as they wrote it.
func subscriptionViolation(sub *operation, reason string) string {
	text := fmt.Sprintf("Permissions Violation for Subscription to %q", sub.subject)
	if len(sub.group) > 0 {
		text += fmt.Sprintf(" using queue %q", sub.group)
	}
	if reason != "" {
		text += ": " + reason
	}
	return protocolError(text).line()
}

// suspensionNotice announces that a subscription receives nothing for now.
func suspensionNotice(subscription string) string {
	return subscriptionNotice(subscription, "suspended until a grant permits it")
}

// subscriptionNotice is the violation of a subscription that stays. Its name must not be in quotes: nats.js would
// forget the subscription without an UNSUB, and discard its messages once it resumes. With another beginning than
// "Permissions Violation", nats.go would close the connection permanently.
func subscriptionNotice(subscription, reason string) string {
	quoted := strconv.Quote(subscription)
	escaped := quoted[1 : len(quoted)-1]
	return protocolError("Permissions Violation for Subscription to " + escaped + ": " + reason).line()
}

// violation returns the -ERR line for a denied operation, in nats-server's words. Clients keep the connection.
func violation(what, subject string) string {
	return protocolError(fmt.Sprintf("Permissions Violation for %s %q", what, subject)).line()
}

func (c *conn) deny(denial error, line string) {
	if report := c.server.config.Denied; report != nil {
		report(c.tcp.RemoteAddr().String(), denial)
	}
	c.reply(line)
}

// refreshGrant applies a change of the grants before the operations that arrived after it.
func (c *conn) refreshGrant() {
	if c.connected && c.access.Current() != c.applied.Load() {
		c.reauthorize()
	}
}
