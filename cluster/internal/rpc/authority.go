package rpc

import (
	"encoding/binary"
	"encoding/json"
	"slices"

	"floe/fsm"
)

// authority describes the client for which a node makes a call. It is zero for the node's own calls.
type authority struct {
	index  uint64 // of the state by which the node permitted the client's request
	author *fsm.Author
}

// An authority precedes the header: authorityFormat and an 8-byte index. From cluster version 8 on, authorFormat follows,
// with a 4-byte length and the author as JSON.
const (
	authorityFormat = 7
	authoritySize   = 1 + 8
	authorFormat    = 8
	authorHeadSize  = 1 + 4
)

func (a authority) encode() []byte {
	if a.index == 0 {
		return nil
	}
	index := binary.BigEndian.AppendUint64([]byte{authorityFormat}, a.index)
	if a.author == nil {
		return index
	}
	author, _ := json.Marshal(a.author) // cannot fail for strings and numbers
	return slices.Concat(index, binary.BigEndian.AppendUint32([]byte{authorFormat}, uint32(len(author))), author)
}

// cutAuthority returns the authority at the start of a request, and the rest. A malformed part stays in the rest.
func cutAuthority(request []byte) (a authority, rest []byte) {
	if len(request) < authoritySize || request[0] != authorityFormat {
		return a, request
	}
	a.index = binary.BigEndian.Uint64(request[1:])
	rest = request[authoritySize:]
	if len(rest) < authorHeadSize || rest[0] != authorFormat {
		return a, rest
	}
	end := authorHeadSize + int64(binary.BigEndian.Uint32(rest[1:]))
	if end > int64(len(rest)) || json.Unmarshal(rest[authorHeadSize:end], &a.author) != nil {
		return a, rest
	}
	return a, rest[end:]
}

func (e *Endpoint) checkAuthority(m method, a authority) error {
	if !m.open && e.State.View().CheckAuthor(a.index, a.author) != nil {
		return Refuse(CodeOutdated, "node %s knows of a change of access after index %d", e.ID, a.index)
	}
	return nil
}
