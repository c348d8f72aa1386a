package topics

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// MessageCategory is the Ice identity category of link targets that are RMR messages rather than topics.
const MessageCategory = "rmr"

// Messages is the target of a link that forwards events as RMR messages.
type Messages struct {
	// MType is the RMR message type, which is not negative.
	MType int32 `codec:"m"`
	// SubID is the RMR subscription id, or -1 for none.
	SubID int32 `codec:"s"`
}

// ParseMessages parses MTYPE or MTYPE/SUBID, where both are non-negative 31-bit integers.
func ParseMessages(text string) (Messages, error) {
	mtype, subid, limited := strings.Cut(text, "/")
	m, err := parseNumber("message type", mtype)
	if err != nil {
		return Messages{}, err
	}
	if !limited {
		return Messages{MType: m, SubID: -1}, nil
	}
	s, err := parseNumber("subscription id", subid)
	return Messages{MType: m, SubID: s}, err
}

func parseNumber(what, text string) (int32, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%s %q is not a whole number from 0 to %d", what, text, math.MaxInt32)
	}
	return int32(n), nil
}

// String formats m in the syntax that [ParseMessages] accepts.
func (m Messages) String() string {
	text := strconv.FormatInt(int64(m.MType), 10)
	if m.SubID == -1 {
		return text
	}
	return text + "/" + strconv.FormatInt(int64(m.SubID), 10)
}

// Identity returns the identity that Ice tools show for this target.
func (m Messages) Identity() Identity {
	return Identity{Name: m.String(), Category: MessageCategory}
}

// ToMessages returns the remote target for a link that forwards events as RMR messages.
func ToMessages(m Messages) Remote { return Remote{Identity: m.Identity(), Messages: &m} }

// check validates a remote target. For RMR messages, the identity must match the type and subscription id, so that
// either can be used to identify the target.
func (r *Remote) check() error {
	m := r.Messages
	if m == nil {
		return nil
	}
	if m.MType < 0 || m.SubID < -1 || r.Identity != m.Identity() || len(r.Proxy) > 0 || r.Cluster != "" || r.Topic != 0 {
		return &Error{Kind: ErrTarget, Name: r.Identity.Name, Detail: "a message type and perhaps a subscription id are due"}
	}
	return nil
}
