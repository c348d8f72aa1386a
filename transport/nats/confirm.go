package nats

import (
	"context"
	"strings"
)

// confirmation is the state by which a PONG acknowledges the earlier messages of durable topics. NATS cannot refuse one
// message and go on, as the next PONG would acknowledge it. A failure therefore closes the connection.
type confirmation struct {
	usedDurable bool // the client has published on a durable topic
	unconfirmed bool // and has done so since the last sync
	pongsDue    int
}

// checkAccepted follows each publish.
func (c *conn) checkAccepted() error {
	provisional, err := c.client.Burst().Accepted(true)
	if provisional {
		c.usedDurable, c.unconfirmed = true, true
	}
	return asStorageError(err)
}

// answerPing postpones the PONG to the end of a run of publishes and pings, so that they share a sync.
func (c *conn) answerPing() error {
	if c.pongsDue++; c.unconfirmed && !c.options.Verbose {
		return nil
	}
	return c.sendPongs()
}

func (c *conn) sendPongs() error {
	due := c.pongsDue
	if c.pongsDue = 0; due == 0 {
		return nil
	}
	if c.unconfirmed {
		c.unconfirmed = false
		c.client.Commit()
		if err := c.client.Burst().Confirm(context.Background()); err != nil { // a hung disk times out
			return asStorageError(err)
		}
	}
	if c.usedDurable && !c.server.keepsClients() {
		return nil // the node may lack receivers, and is about to close the connection
	}
	for range due {
		c.pong()
	}
	return nil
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
