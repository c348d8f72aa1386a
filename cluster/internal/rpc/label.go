package rpc

import (
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A new member, or a node of another cluster, may take over the address of a dead voter, and Raft would count its
// responses as the voter's. So calls and Raft connections begin with a label that names the intended node and its
// cluster, and any other node refuses them. On a Raft connection the label also names the incarnation, if the node's
// address in Raft's configuration has one.

// labelTag is the first byte of a label; a length byte and "id@cluster" follow. No call or Raft request starts with it.
const labelTag = 0xe7

// label returns the label for a member, given as an id or as "id:incarnation".
func (e *Endpoint) label(member string) []byte {
	return appendString([]byte{labelTag}, member+"@"+e.Life.Cluster())
}

func (e *Endpoint) checkLabel(label string) error {
	if cluster := e.Life.Cluster(); label != e.ID+"@"+cluster && label != string(e.Member())+"@"+cluster {
		return Refuse(codeOtherNode, "%s", DescribeOtherNode(e.ID, cluster))
	}
	return nil
}

// DescribeOtherNode describes the node that answers at a member's address in place of that member.
func DescribeOtherNode(id, cluster string) string {
	if cluster == "" {
		return fmt.Sprintf("the address now belongs to node %s, which has no data and is in no cluster", id)
	}
	return fmt.Sprintf("the address now belongs to node %s of cluster %q", id, cluster)
}

// stripLabel checks and removes the label of a call. A call without one is for any node.
func (e *Endpoint) stripLabel(request []byte) ([]byte, error) {
	if len(request) == 0 || request[0] != labelTag {
		return request, nil
	}
	label, rest, ok := cutString(request[1:])
	if !ok {
		return nil, Refuse(CodeInvalid, "%v", errHeader)
	}
	return rest, e.checkLabel(label)
}

// SendLabel writes the label at the start of a Raft connection to member.
func (e *Endpoint) SendLabel(conn net.Conn, member raft.ServerAddress, timeout time.Duration) error {
	if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := conn.Write(e.label(string(member))); err != nil {
		return err
	}
	return conn.SetWriteDeadline(time.Time{})
}

// ExpectLabel wraps an accepted Raft connection so that its reads fail if it is meant for another node.
func (e *Endpoint) ExpectLabel(conn net.Conn) net.Conn {
	return &labelledConn{conn, sync.OnceValue(func() error { return e.readLabel(conn) })}
}

type labelledConn struct {
	net.Conn
	checkLabel func() error
}

func (c *labelledConn) Read(b []byte) (int, error) {
	if err := c.checkLabel(); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// readLabel reads and checks the label of a connection.
func (e *Endpoint) readLabel(conn net.Conn) error {
	head := make([]byte, 2)
	if _, err := io.ReadFull(conn, head); err != nil {
		return err
	}
	if head[0] != labelTag {
		return fmt.Errorf("%s does not name the node that it expects", conn.RemoteAddr())
	}
	label := make([]byte, head[1])
	if _, err := io.ReadFull(conn, label); err != nil {
		return err
	}
	if e.checkLabel(string(label)) != nil {
		return fmt.Errorf("%s expects %q at this node's address; "+
			"if that node is permanently gone, remove it from its cluster with floe remove", conn.RemoteAddr(), label)
	}
	return nil
}
