package rpc

import "encoding/binary"

// A call that a node makes for a client has authorityFormat and an 8-byte index in front of its header. The index is that
// of the state by which the node permitted the client's request.
const (
	authorityFormat = 7
	authoritySize   = 1 + 8
)

func encodeAuthority(index uint64) []byte {
	if index == 0 {
		return nil
	}
	return binary.BigEndian.AppendUint64([]byte{authorityFormat}, index)
}

// cutAuthority returns the index at the start of a request, or 0 if there is none, and the rest.
func cutAuthority(request []byte) (index uint64, rest []byte) {
	if len(request) < authoritySize || request[0] != authorityFormat {
		return 0, request
	}
	return binary.BigEndian.Uint64(request[1:]), request[authoritySize:]
}

func (e *Endpoint) checkAuthority(m method, index uint64) error {
	if !m.open && e.State.View().CheckAuthority(index) != nil {
		return Refuse(CodeOutdated, "node %s knows of a change of access after index %d", e.ID, index)
	}
	return nil
}
