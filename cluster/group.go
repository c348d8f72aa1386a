package cluster

import (
	"encoding/binary"
	"errors"

	"floe/fsm"
)

const (
	// maxGroup is the maximum number of commands in a group.
	maxGroup = 256
	// maxGrouped is the size, in bytes, above which a command is always sent alone.
	maxGrouped = 1 << 10
	// groupFormat is the first byte of an encoded group. No encoded command starts with it.
	groupFormat = 0
)

// entry is an op and the encoded command that holds it.
type entry struct {
	op   fsm.Op
	data []byte
}

// groupable reports whether e may be sent with others.
func (e entry) groupable() bool { return len(e.data) <= maxGrouped && fromClient(e.op) }

// group is a list of commands that travel to the leader in one call and are handed to Raft together. Each one becomes a
// log entry of its own and has its own result. Forwarding more than one needs cluster version 5.
type group []entry

// size returns the total size of the commands, in bytes.
func (g group) size() (bytes int) {
	for _, e := range g {
		bytes += len(e.data)
	}
	return bytes
}

// try returns an error if one of the commands panics on v. Several are tried as a batch, in which each meets the state
// that those before it leave, and the graph is copied only once. A refusal ends a batch, so each is then tried alone.
func (g group) try(v *fsm.View) error {
	ops := make([]fsm.Op, len(g))
	for i, e := range g {
		ops[i] = e.op
	}
	if len(ops) > 1 {
		if result, err := v.Try(fsm.Batch{Ops: ops}); result.Refused == nil {
			return err
		}
	}
	for _, op := range ops {
		if _, err := v.Try(op); err != nil {
			return err
		}
	}
	return nil
}

// encode returns the body of a cluster.propose call. A single command is sent as it is, which all releases can read.
func (g group) encode() []byte {
	if len(g) == 1 {
		return g[0].data
	}
	b := append(make([]byte, 0, 1+2*len(g)+g.size()), groupFormat)
	for _, e := range g {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(e.data))), e.data...)
	}
	return b
}

var errGroup = errors.New("cannot decode a group of commands")

// decodeGroup reads what encode wrote.
func decodeGroup(b []byte) (g group, err error) {
	if len(b) == 0 || b[0] != groupFormat {
		c, err := fsm.DecodeCommand(b)
		return group{{c.Op, b}}, err
	}
	for b = b[1:]; len(b) >= 2 && len(g) < maxGroup; {
		end := 2 + int(binary.BigEndian.Uint16(b))
		if end > len(b) {
			break
		}
		c, err := fsm.DecodeCommand(b[2:end])
		if err != nil {
			return nil, err
		}
		g, b = append(g, entry{c.Op, b[2:end:end]}), b[end:]
	}
	if len(b) > 0 || len(g) < 2 {
		return nil, errGroup
	}
	return g, nil
}

// encodeResults returns the reply to a cluster.propose call.
func encodeResults(results []fsm.Result) ([]byte, error) {
	if len(results) == 1 {
		return results[0].Encode()
	}
	return fsm.Result{Parts: results}.Encode()
}
