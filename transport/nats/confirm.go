package nats

import (
	"context"
	"errors"
	"strings"

	"floe/transport/delivery"
)

// confirmation holds what waits for the sync of a connection's messages on durable topics. The messages of one read share
// that sync. The lists point into the read buffer, so each read ends with confirm.
//
// A PONG acknowledges all earlier messages, and so cannot skip one that was refused. A refusal therefore closes the
// connection, unless the message asked for a receipt. A failed sync always does, because its outcome is unknown.
type confirmation struct {
	usedDurable bool // the client has published on a durable topic
	unconfirmed bool // and has done so since the last sync
	diskRefused bool // the disk has refused a request of the current read
	pongsDue    int
	// answersDue wait because a worker publishes its result before it acknowledges its input.
	answersDue  []workerAnswer
	receiptsDue []receipt
}

// checkAccepted follows each publish.
func (c *conn) checkAccepted(subject []byte) error {
	provisional, err := c.client.Burst().Accepted(true)
	if errors.Is(err, delivery.ErrNotKept) { // closing the connection would lose the values of other topics behind it
		c.reply(explainedViolation("Publish to", string(subject), err))
		return nil
	}
	if provisional {
		c.usedDurable, c.unconfirmed = true, true
	}
	return asStorageError(err)
}

// answerPing postpones the PONG to the end of a run of publishes and pings, so that they share a sync.
func (c *conn) answerPing() error {
	c.pongsDue++
	if c.unconfirmed && !c.options.Verbose {
		return nil
	}
	return c.confirm()
}

// confirm waits for the sync, if anything depends on it, and then releases what has waited. After an error it discards that.
func (c *conn) confirm() error {
	if c.pongsDue == 0 && len(c.answersDue) == 0 && len(c.receiptsDue) == 0 {
		return nil
	}
	pongs, answers, receipts := c.pongsDue, c.answersDue, c.receiptsDue
	c.pongsDue, c.answersDue, c.receiptsDue = 0, nil, nil
	if err := c.awaitSync(); err != nil {
		return err
	}
	if c.usedDurable && !c.server.keepsClients() {
		return nil // the node may lack receivers, and is about to close the connection
	}
	c.sendReceipts(receipts)
	for _, a := range answers {
		c.applyAnswer(a)
	}
	for range pongs {
		c.pong()
	}
	return nil
}

func (c *conn) awaitSync() error {
	if !c.unconfirmed {
		return nil
	}
	c.unconfirmed = false
	c.client.Commit()
	return asStorageError(c.client.Burst().Confirm(context.Background())) // a hung disk times out
}

// storageError reports that the node could not store a message. The client is not at fault.
type storageError struct{ protocolError }

func asStorageError(err error) error {
	if err == nil {
		return nil
	}
	return storageError{protocolError(strings.NewReplacer("'", "", "\r", " ", "\n", " ").Replace(err.Error()))}
}

// refusalPrefix begins the only -ERR with a free text after which clients reconnect. Any other closes them permanently.
const refusalPrefix = "Permissions Violation for Publish: "
