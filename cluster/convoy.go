package cluster

import (
	"encoding/binary"
	"errors"

	"floe/fsm"
)

const (
	// maxConvoy is the maximum number of commands in a convoy.
	maxConvoy = 256
	// maxInConvoy is the size, in bytes, above which a command is always sent alone.
	maxInConvoy = 1 << 10
	// convoyFormat is the first byte of an encoded convoy. No encoded command starts with it.
	convoyFormat = 0
)

// entry is an op and the encoded command that holds it.
type entry struct {
	op   fsm.Op
	data []byte
}

// joinsConvoy reports whether e may be sent with others.
func (e entry) joinsConvoy() bool { return len(e.data) <= maxInConvoy && fromClient(e.op) }

// convoy is a list of commands that travel to the leader in one call and are handed to Raft together. Each one becomes a
// log entry of its own and has its own result. Forwarding more than one needs cluster version 5.
type convoy []entry

// size returns the total size of the commands, in bytes.
func (c convoy) size() (bytes int) {
	for _, e := range c {
		bytes += len(e.data)
	}
	return bytes
}

// try returns an error if one of the commands panics on v. Several are tried as a batch, in which each meets the state
// that those before it leave, and the graph is copied only once. A refusal ends a batch, so each is then tried alone.
func (c convoy) try(v *fsm.View) error {
	ops := make([]fsm.Op, len(c))
	for i, e := range c {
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
func (c convoy) encode() []byte {
	if len(c) == 1 {
		return c[0].data
	}
	b := append(make([]byte, 0, 1+2*len(c)+c.size()), convoyFormat)
	for _, e := range c {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(e.data))), e.data...)
	}
	return b
}

var errConvoy = errors.New("cannot decode a convoy of commands")

// decodeConvoy reads what encode wrote.
func decodeConvoy(b []byte) (commands convoy, err error) {
	if len(b) == 0 || b[0] != convoyFormat {
		c, err := fsm.DecodeCommand(b)
		return convoy{{c.Op, b}}, err
	}
	for b = b[1:]; len(b) >= 2 && len(commands) < maxConvoy; {
		end := 2 + int(binary.BigEndian.Uint16(b))
		if end > len(b) {
			break
		}
		c, err := fsm.DecodeCommand(b[2:end])
		if err != nil {
			return nil, err
		}
		commands, b = append(commands, entry{c.Op, b[2:end:end]}), b[end:]
	}
	if len(b) > 0 || len(commands) < 2 {
		return nil, errConvoy
	}
	return commands, nil
}

// encodeResults returns the reply to a cluster.propose call.
func encodeResults(results []fsm.Result) ([]byte, error) {
	if len(results) == 1 {
		return results[0].Encode()
	}
	return fsm.Result{Parts: results}.Encode()
}
