package cluster

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"floe/cluster/internal/storage"
	"floe/cluster/logstore"
	"floe/fsm"
)

// openDisk opens the log and the snapshots, in place of any that were closed.
func (n *Node) openDisk() error {
	d, err := storage.Open(n.cfg.DataDir, n.log, logstore.Config{Backend: n.cfg.Backend, OnVote: n.voted})
	if err != nil {
		return err
	}
	d.Snaps.CheckRoom(n.space.RoomForSnapshot)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk = d
	return nil
}

// voted keeps the term of a vote in the identity, so that an emptied log
// can't make the node vote twice.
func (n *Node) voted(term uint64) error {
	return n.updateIdentity(func(id *logstore.Identity) { id.VoteTerm = term })
}

// readIdentity reads or makes the identity and checks it against the log.
func (n *Node) readIdentity() error {
	stored, readErr := logstore.ReadIdentity(n.cfg.DataDir)
	history, err := n.disk.Store.History(n.disk.Snaps.Newest())
	if err != nil {
		return err
	}
	if err := logstore.CheckHistory(n.cfg.DataDir, stored, readErr, history); err != nil {
		return err
	}
	if errors.Is(readErr, fs.ErrNotExist) {
		return n.makeIdentity()
	}
	if n.cfg.ID != "" && n.cfg.ID != stored.NodeID {
		return n.rename(stored, history)
	}
	n.identity.Store(&stored)
	return nil
}

// rename gives a node that no cluster ever heard of the id it is started
// with, so that one who was refused for its id can take another. The id of
// any other node is for life.
func (n *Node) rename(stored logstore.Identity, history logstore.History) error {
	if stored.State != logstore.New || stored.PromisedTo != "" || history != (logstore.History{}) {
		return &WrongID{Given: n.cfg.ID, Stored: stored.NodeID, Dir: n.cfg.DataDir}
	}
	return n.makeIdentity()
}

func (n *Node) makeIdentity() error {
	id := n.cfg.ID
	if id == "" {
		id = "node-" + randomHex(4)
	}
	made := logstore.Identity{NodeID: id, Incarnation: "0", State: logstore.New}
	n.identity.Store(&made)
	return logstore.WriteIdentity(n.cfg.DataDir, made)
}

// updateIdentity changes the identity in memory and on disk.
func (n *Node) updateIdentity(change func(*logstore.Identity)) error {
	n.identityMu.Lock()
	defer n.identityMu.Unlock()
	before := n.Identity()
	next := before
	change(&next)
	if next == before {
		return nil
	}
	if err := logstore.WriteIdentity(n.cfg.DataDir, next); err != nil {
		return fmt.Errorf("identity: %w", err)
	}
	n.identity.Store(&next)
	return nil
}

// Identity returns who the node is, as its data directory says. It never
// waits for the disk.
func (n *Node) Identity() logstore.Identity { return *n.identity.Load() }

func incarnationOf(id logstore.Identity) uint64 {
	v, _ := strconv.ParseUint(id.Incarnation, 10, 64) // made by this package
	return v
}

// wipe forgets all Raft data, for a node that enters a cluster anew. No raft
// half may be running. The identity must be one that needs no data.
func (n *Node) wipe() error {
	if err := n.disk.Store.Close(); err != nil {
		return err
	}
	if err := logstore.Wipe(n.cfg.DataDir); err != nil {
		return err
	}
	if err := n.openDisk(); err != nil {
		return err
	}
	n.state.Reset()
	n.marks.Reset()
	n.vouched.Store(false)
	return nil
}

func randomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// newUUID returns a random (version 4) UUID.
func newUUID() string {
	b := make([]byte, 16)
	rand.Read(b) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func newRequestID() fsm.RequestID {
	var id fsm.RequestID
	rand.Read(id[:]) // never fails
	return id
}
