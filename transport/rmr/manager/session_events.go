package manager

import (
	"time"

	"floe/fsm"
	"floe/transport/rmr/proto"
)

// This file defines what a session and its driver exchange.

// inputs holds the time, the replicated state and the lease, as the driver saw them at the start of one step.
type inputs struct {
	now          time.Time
	presentSince time.Time // see presence.Watch.Since
	view         *fsm.View
	app          fsm.App // the app's record in view, if known is set
	known        bool
	snapshot     *snapshot // nil until there is a table
	book         *addressBook
	leaseLeft    time.Duration // zero or negative without a lease
	covered      bool          // the lease permits a push from this state; see lease.covers
	lastStored   *time.Time    // when any registration was last stored on disk, or nil
	connClosed   bool          // the session's connection has closed, and connLost will follow
	awaited      bool          // a caller is waiting for the app's acknowledgement
	promptNeeded uint64        // see driver.promptAcksNeeded
	standby      bool
	undeployed   bool // the app has ended, and was in the RIC inventory earlier
}

// An event is a *tableRequest or one of the following types.
type (
	event any

	// reconcile makes the session compare itself with the replicated state.
	reconcile struct{}
	// tick makes the session do whatever is due. In stateAwaitingAck it carries the state of the kernel's send queue.
	tick struct {
		queued      bool          // the app's host has not acknowledged all bytes
		sinceTCPAck time.Duration // the time since the host last acknowledged bytes
	}
	// ack is an app's acknowledgement or refusal of a table.
	ack struct {
		proto.Ack
		conn   *conn
		source ackSource
		// carriedTables is set if conn belongs or belonged to a session. If it is not set, the app opened conn only to
		// send this acknowledgement.
		carriedTables bool
	}
	// dialResult is the outcome of dialApp.
	dialResult struct {
		address string
		conn    *conn
		err     error
	}
	// writeResult is the outcome of writeTable, and the number of messages that were written completely.
	writeResult struct {
		written int
		err     error
	}
	// searchResult is the outcome of searchNode. node is "" if no node reaches the app.
	searchResult struct {
		serial uint64
		node   string
	}
	// runningResult is the outcome of checkRunning.
	runningResult struct {
		conn    *conn
		running bool
	}
	// tableRead is the outcome of checkRead.
	tableRead struct {
		conn  *conn
		table *push
	}
	drained               struct{ conn *conn } // the outcome of checkDrained
	connLost              struct{ closedByPeer bool }
	overwritten           struct{} // another node may have pushed to the app
	registrationStored    struct{}
	registrationCommitted struct{ serial uint64 }
	stopping              struct{} // always the last event
)

// An action is one of the following types. The driver performs actions in order.
type (
	action any

	// setTimer requests a tick no later than at.
	setTimer struct{ at time.Time }
	// exit reports that this node no longer serves the app.
	exit    struct{}
	dialApp struct{ address string }
	// searchNode asks the other nodes whether they can connect to the app.
	searchNode struct{ app fsm.App }
	// checkDrained waits until the peer of a dialed connection has emptied its other sockets.
	checkDrained struct{ conn *conn }
	// checkRead waits until the process at address has had time to apply a table that TCP has delivered on conn.
	checkRead struct {
		conn    *conn
		table   *push
		address string
	}
	// attachConn directs a connection's acknowledgements to this session. A newly dialed one also needs a reader.
	attachConn struct {
		conn        *conn
		startReader bool
	}
	// releaseConn gives up a connection; see conn.release.
	releaseConn struct{ conn *conn }
	// yieldConn passes a connection to the session of a replica (see endpointOf). If that session cannot be started,
	// the connection is released.
	yieldConn struct {
		conn    *conn
		replica string
		control []string
	}
	setUserTimeout struct {
		conn    *conn
		timeout time.Duration
	}
	// writeTable writes one message per text. Unless requested is set, mayPush must hold before each message.
	writeTable struct {
		conn         *conn
		id           string
		texts        [][]byte
		requested    bool
		stopAtExpiry bool // interrupt the write when the lease expires
	}
	// checkRunning finds out whether the peer of a dialed connection is running, or paused.
	checkRunning struct{ conn *conn }
	// writeQuery writes the messages of an idQuery.
	writeQuery struct {
		conn  *conn
		texts [][]byte
	}
	// startRegistration replaces any uncommitted registration.
	startRegistration struct {
		pending
		conn *conn
	}
	cancelRegistration struct{}
	commitAck          struct{ serial, version uint64 }
	withdrawAck        struct{ serial uint64 }
	establishRoutes    struct{}
	forgetApp          struct {
		op           fsm.ForgetApps
		presentSince time.Time
	}
	// vacateApp commits that the app's process has ended.
	vacateApp struct{ ref fsm.AppRef }
	// requestResend asks the node that serves app to send it the full table.
	requestResend struct{ app string }
	handOver      struct {
		app fsm.App
		to  string
	}
	reportTimeout        struct{}
	reportLostTombstones struct{}
	reportRefusal        struct{ what, text string }
	// reportMove logs that the app has requested from other control addresses than before.
	reportMove struct {
		request *tableRequest
		before  []string
	}
)
