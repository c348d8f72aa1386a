package nats

import "floe/transport/native"

// workerAnswer is a worker's answer to an event of a durable queue group.
type workerAnswer struct {
	subject []byte
	msg     native.Msg
	reply   []byte // empty unless the worker waits for a response, as with AckSync
}

// answer takes a worker's answer. That needs a worker's role, but no grant.
func (c *conn) answer(op *operation) {
	if !c.checkRole(op.subject) {
		return
	}

	a := workerAnswer{subject: op.subject, msg: op.msg}
	c.acknowledge()
	if len(op.msg.Reply) > 0 {
		a.reply, _ = c.checkReply(op.msg.Reply) // a denied reply subject does not cancel the answer
	}
	if c.usedDurable {
		c.answersDue = append(c.answersDue, a)
		return
	}
	c.applyAnswer(a)
}

func (c *conn) applyAnswer(a workerAnswer) {
	c.client.Acknowledge(a.subject, a.msg)
	if len(a.reply) > 0 {
		c.client.Answer(a.reply, native.Msg{})
	}
}
