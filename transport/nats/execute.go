package nats

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"floe/topics/access"
	"floe/transport/clients"
	"floe/transport/native"
)

// options are the fields of CONNECT that the server uses.
type options struct {
	Verbose      bool   `json:"verbose"`
	Pedantic     bool   `json:"pedantic"`
	Echo         bool   `json:"echo"`
	Headers      bool   `json:"headers"`
	NoResponders bool   `json:"no_responders"`
	Protocol     int    `json:"protocol"`
	Token        string `json:"auth_token"`
	Password     string `json:"pass"`
	Name         label  `json:"name"`
	Lang         label  `json:"lang"`
	Version      label  `json:"version"`
}

// label is a field of CONNECT that describes the client. A value that is not a string is ignored.
type label string

// UnmarshalJSON implements json.Unmarshaler.
func (l *label) UnmarshalJSON(b []byte) error {
	var text string
	_ = json.Unmarshal(b, &text)
	*l = label(fmt.Sprintf("%.128s", text))
	return nil
}

var defaultOptions = options{Verbose: true, Pedantic: true, Echo: true}

// execute runs one operation, and does not change it. It returns an error if the connection must be closed.
func (c *conn) execute(op *operation) error {
	if !c.connected && op.verb != verbConnect { // CONNECT is optional
		if err := c.connect([]byte("{}")); err != nil {
			return err
		}
	}
	if c.pongsDue > 0 && op.verb != verbPub && op.verb != verbHPub && op.verb != verbPing {
		if err := c.confirm(); err != nil {
			return err
		}
	}
	switch op.verb {
	case verbPub, verbHPub:
		if op.verb == verbHPub && !c.options.Headers {
			return errHeaders
		}
		return c.publish(op)
	case verbSub:
		c.subscribe(op)
	case verbUnsub:
		c.client.Unsubscribe(string(op.id), uint64(op.after))
		c.forgetRefused(op.id)
		c.acknowledge()
	case verbPing:
		return c.answerPing()
	case verbInfo:
		if json.Unmarshal(op.options, new(struct{})) != nil {
			return errSyntax
		}
	case verbErr: // the client gives up
		c.failed.Store(true)
		c.finish("", linger)
	case verbConnect:
		if err := c.connect(op.options); err != nil {
			return err
		}
		c.acknowledge()
	}
	return nil
}

func (c *conn) acknowledge() {
	if c.options.Verbose {
		c.reply("+OK\r\n")
	}
}

func (c *conn) connect(text []byte) error {
	c.client.Commit()
	o := &c.options
	switch {
	case json.Unmarshal(text, o) != nil:
		return errSyntax
	case o.Protocol != 0 && o.Protocol != 1:
		return errProtocol
	case o.NoResponders && !o.Headers:
		return errNoResponders
	}
	if err := c.authenticate(cmp.Or(o.Token, o.Password)); err != nil {
		return err
	}
	c.connected, c.client.NoEcho = true, !o.Echo
	c.introduce(o)
	c.client.SetLibrary(string(o.Lang))
	c.out.headers.Store(o.Headers)
	return nil
}

// pong responds to a PING once the other nodes know the client's subscriptions. Later operations do not wait for that.
func (c *conn) pong() {
	// Clients expect no INFO update before their first PONG.
	first := c.options.Protocol > 0 && !c.updates // no lock needed: only this goroutine sets c.updates
	if first {
		c.client.Settle()
	}
	if postponed := !first && c.client.WhenSettled(c.settled); postponed {
		c.replied = true
		c.awaitSpace(c.out.addHeld("PONG\r\n"))
	} else {
		c.reply("PONG\r\n")
	}
	if first {
		c.mu.Lock()
		c.updates = true
		c.mu.Unlock()
		c.sendInfo()
	}
}

func (c *conn) subscribe(op *operation) {
	pattern, asJSON := cutJSONPrefix(op.subject)
	id, sub := string(op.id), clients.Subscription{Pattern: string(pattern), Group: string(op.group)}
	if asJSON && !c.options.Headers { // it could not tell an event from a failure, or learn the operation
		c.reply(subscriptionViolation(op, jsonNeedsHeaders))
		return
	}
	if native.LiteralSubject(sub.Pattern) && len(c.client.WithheldTopics(sub.Pattern, sub.Group)) > 0 {
		c.refuseSubscription(id, sub, c.workerDenial(sub), subscriptionViolation(op, workerNeedsRole))
		return
	}

	subscribe := c.client.Subscribe
	if asJSON {
		subscribe = c.client.SubscribeJSON
		c.out.converts.Store(true)
	}
	switch err := subscribe(id, sub.Pattern, sub.Group); {
	case err == nil:
		c.acknowledge()
		c.noteSubscribed(sub)
	case errors.As(err, new(*access.Denial)):
		c.refuseSubscription(id, sub, err, subscriptionViolation(op, ""))
	case errors.Is(err, native.ErrInvalidSubject):
		c.reply(errSubject.line())
	default:
		c.reply(errSubscriptions.line())
	}
}

// isJetStreamRequest reports whether a message is a call of the JetStream API. Such requests are not published: a
// subscription to ">" would make them time out instead of failing with "no responders".
func isJetStreamRequest(subject, reply []byte) bool {
	return len(reply) > 0 && bytes.HasPrefix(subject, []byte("$JS.API."))
}

func (c *conn) publish(op *operation) error {
	if native.IsAnswer(op.subject) {
		c.answer(op)
		return nil
	}
	subject, reply, ok := c.checkPublish(op.subject, op.msg.Reply)
	if !ok {
		return nil
	}
	if len(reply) > maxReply {
		return errLine
	}
	msg := native.Msg{Reply: reply, Data: op.msg.Data, Header: op.msg.Header}
	if _, asJSON := cutJSONPrefix(op.subject); asJSON {
		if err := c.encodeJSON(subject, &msg); err != nil {
			c.refuseJSON(op.subject, reply, err)
			return nil
		}
	}
	unserved := isJetStreamRequest(subject, reply)
	if len(reply) > 0 && !unserved && c.client.HasReceipts(subject) {
		c.publishForReceipt(subject, &msg)
		return nil
	}
	if !c.client.Fits(subject, &msg) {
		return errPayload
	}
	if c.options.Pedantic && !native.LiteralSubject(string(subject)) {
		c.reply(errPublishSubject.line())
	}
	c.acknowledge()
	c.accepted++
	if unserved || !c.client.Publish(subject, &msg) {
		c.sendNoResponders(subject, reply)
	}
	return c.checkAccepted(subject)
}

// sendNoResponders tells a client that understands it that no subscriber has received its request.
func (c *conn) sendNoResponders(subject, reply []byte) {
	if !c.options.NoResponders {
		return
	}
	header := []byte("NATS/1.0 503\r\nNats-Subject: " + string(subject) + "\r\n\r\n")
	c.client.Answer(reply, native.Msg{Data: header, Header: len(header)})
}
