package nats

import "fmt"

// checkPublish applies the client's role and grant to a PUB or HPUB. If they forbid it, it replies with an error and
// returns false.
func (c *conn) checkPublish(op *operation) bool {
	if !c.mayPublish.Load() {
		c.server.logDenied(c.tcp, "publishing needs the role publish")
		c.reply(violation("Publish to", string(op.subject)))
		return false
	}
	if err := c.client.CheckPublish(op.subject); err != nil {
		c.deny(err, violation("Publish to", string(op.subject)))
		return false
	}
	if len(op.msg.Reply) == 0 {
		return true
	}
	err := c.client.Expect(op.msg.Reply)
	if err != nil {
		c.deny(err, violation("Publish with Reply of", string(op.msg.Reply)))
	}
	return err == nil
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
	if c.server.config.Group.View().Grants != c.grants.Load() {
		c.reauthorize()
	}
}
