package nats

import (
	"errors"
	"fmt"

	"floe/topics/access"
)

// checkPublish applies the client's role and grant to a PUB or HPUB. If they forbid it, it replies with an error and
// returns false. Otherwise it gives op the subjects under which the message travels.
func (c *conn) checkPublish(op *operation) bool {
	if !c.mayPublish.Load() {
		c.server.logDenied(c.tcp, "publishing needs the role publish")
		c.reply(violation("Publish to", string(op.subject)))
		return false
	}
	// An answer to a request starts with an underscore, and may have to be translated.
	if !c.access.MayPublishSubject(op.subject) || op.subject[0] == '_' {
		to, err := c.client.Destination(op.subject)
		if denial, denied := errors.AsType[*access.Denial](err); denied {
			c.deny(denial, violation("Publish to", denial.What))
			return false
		}
		op.subject = to
	}
	if len(op.msg.Reply) == 0 {
		return true
	}
	reply, err := c.client.ReplySubject(op.msg.Reply)
	if err != nil {
		c.deny(err, violation("Publish with Reply of", string(op.msg.Reply)))
	}
	op.msg.Reply = reply
	return err == nil
}

// subscriptionViolation is the violation of a SUB. Clients find the subscription by its subject and its queue group.
func subscriptionViolation(pattern, group string) string {
	if group == "" {
		return violation("Subscription to", pattern)
	}
	return violation(fmt.Sprintf("Subscription to %q using queue", pattern), group)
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
