package cluster

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/raftnet"
	"floe/fsm"
)

// Who listens at an address changes: a new member, or a node of another
// cluster, may have that of a dead voter, and Raft would count its answers as
// the voter's. So what is meant for one node begins with a label that names it
// and its group, and any other node refuses it. The label of a Raft connection
// also names the incarnation, if the configuration does.

// labelVersion is the cluster version from which all nodes read labels.
const labelVersion = 3

// labelTag is the first byte of a label; its length and "id@group" follow. No
// call and no request of Raft's begins so.
const labelTag = 0xe7

// labels makes and checks the labels of one node.
type labels struct {
	id    string
	group func() string
	// self returns this node's address in Raft's configuration, with its incarnation.
	self  func() raft.ServerAddress
	state *fsm.State
}

// labelFor returns the label for a node of this one's group, nothing where an
// older program may be in it.
func (l labels) labelFor(id string) []byte {
	group := l.group()
	_, incarnation := raftnet.ParseMemberAddress(raft.ServerAddress(id))
	if l.state.View().Version < labelVersion && generation(group) == 0 && incarnation == 0 {
		return nil
	}
	addressee := id + "@" + group
	return append([]byte{labelTag, byte(len(addressee))}, addressee...)
}

// checkAddressee refuses what is for another node, in words for who sent it.
func (l labels) checkAddressee(addressee string) error {
	if group := l.group(); addressee != l.id+"@"+group && addressee != string(l.self())+"@"+group {
		return refused(codeOtherNode, "node %s of cluster %q answers there", l.id, group)
	}
	return nil
}

// unlabel returns what follows the label of a call. One without is for whoever
// is at the address.
func (l labels) unlabel(request []byte) ([]byte, error) {
	if len(request) == 0 || request[0] != labelTag {
		return request, nil
	}
	addressee, rest, ok := cutText(request[1:])
	if !ok {
		return nil, refused(codeInvalid, "%v", errRequest)
	}
	return rest, l.checkAddressee(addressee)
}

// Send begins a connection of Raft's.
func (l labels) Send(conn net.Conn, member raft.ServerAddress, timeout time.Duration) error {
	label := l.labelFor(string(member))
	if label == nil {
		return nil
	}
	if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := conn.Write(label); err != nil {
		return err
	}
	return conn.SetWriteDeadline(time.Time{})
}

// Check wraps an accepted connection of Raft's.
func (l labels) Check(conn net.Conn) net.Conn { return &labelled{Conn: conn, labels: l} }

// labelled is an accepted connection of Raft's, whose label is checked at the
// first read.
type labelled struct {
	net.Conn
	labels labels
	rest   io.Reader
	err    error
}

// Read reads what comes after the label.
func (c *labelled) Read(b []byte) (int, error) {
	if c.rest == nil && c.err == nil {
		c.rest, c.err = c.open()
	}
	if c.err != nil {
		return 0, c.err
	}
	return c.rest.Read(b)
}

// open reads the label. A group that was recovered insists on one: Raft would
// take the term of a node of the group before for a newer one, and its entries
// for the leader's.
func (c *labelled) open() (io.Reader, error) {
	head := make([]byte, 2)
	if _, err := io.ReadFull(c.Conn, head[:1]); err != nil {
		return nil, err
	}
	if head[0] != labelTag {
		if generation(c.labels.group()) > 0 {
			return nil, fmt.Errorf("%s belongs to the Raft group from before the recovery, or to another", c.RemoteAddr())
		}
		return io.MultiReader(bytes.NewReader(head[:1]), c.Conn), nil
	}
	if _, err := io.ReadFull(c.Conn, head[1:]); err != nil {
		return nil, err
	}
	addressee := make([]byte, head[1])
	if _, err := io.ReadFull(c.Conn, addressee); err != nil {
		return nil, err
	}
	if c.labels.checkAddressee(string(addressee)) != nil {
		return nil, fmt.Errorf("%s expects %q at this node's address; if that node is permanently gone, remove it from its cluster with floe remove", c.RemoteAddr(), addressee)
	}
	return c.Conn, nil
}
