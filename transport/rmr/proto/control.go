package proto

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// TableRequest is the payload of a message of type [TypeRequest].
type TableRequest struct {
	// Name is the application's NAME:PORT. The port is its data port, which must not be sent tables.
	Name string
	// Time is the application's Unix time at the request, or 0 if it is missing.
	Time int64
}

var errNoName = errors.New("table request without a name")

// ParseTableRequest parses "NAME:PORT ts=SECONDS\n\0". It ignores unknown words and anything after a NUL.
func ParseTableRequest(payload []byte) (TableRequest, error) {
	// With RMR_SRC_ID=$(hostname -I), NAME ends in a blank.
	words := strings.Fields(strings.Replace(untilNUL(payload), " :", ":", 1))
	if len(words) == 0 {
		return TableRequest{}, errNoName
	}
	out := TableRequest{Name: words[0]}
	colon := strings.LastIndexByte(out.Name, ':')
	if n, err := strconv.ParseUint(out.Name[colon+1:], 10, 16); colon <= 0 || err != nil || n == 0 {
		return TableRequest{}, fmt.Errorf("table request from %q, which is not NAME:PORT", out.Name)
	}
	for _, w := range words[1:] {
		digits, ok := strings.CutPrefix(w, "ts=")
		if n, err := strconv.ParseInt(digits, 10, 64); ok && err == nil {
			out.Time = n
		}
	}
	return out, nil
}

// Append appends the request's payload.
func (r TableRequest) Append(dst []byte) []byte {
	return fmt.Appendf(dst, "%s ts=%d\n\x00", r.Name, r.Time)
}

// NoID replaces the table id in the acknowledgement of a table that had none.
const NoID = "<id-missing>"

// ReasonIncomplete is the reason with which an application refuses an unfinished table. Do not rely on reasons: for a
// refused delta the library sends uninitialised memory.
const ReasonIncomplete = "table not complete"

// ReasonCount returns the refusal reason for an end record with a wrong count. expected is the count as written in that
// record. As in the library, the reason ends in a newline.
func ReasonCount(expected string, got int) string {
	return fmt.Sprintf("missing table records: expected %s got %d\n", expected, got)
}

// Ack is the payload of a message of type [TypeAck].
type Ack struct {
	// OK is set if the application has applied the table. Otherwise it has refused it.
	OK bool
	// Text follows the first word: the table id and, in a refusal, a reason. Ids may contain spaces, so use [Ack.For]
	// to match one.
	Text string
}

// ParseAck parses "OK ID" or "ERR ID REASON". Anything that does not start with the word OK is a refusal.
func ParseAck(payload []byte) Ack {
	first, rest, _ := strings.Cut(untilNUL(payload), " ")
	return Ack{OK: first == "OK", Text: strings.TrimRight(rest, " \t\r\n")}
}

// For reports whether the acknowledgement is for the table with the given id, which must not end in a space.
func (a Ack) For(id string) bool {
	rest, ok := strings.CutPrefix(a.Text, id)
	return ok && (rest == "" || !a.OK && rest[0] == ' ')
}

// AppendAccepted appends the payload that acknowledges a table.
func AppendAccepted(dst []byte, id string) []byte {
	return fmt.Appendf(dst, "OK %s \n\x00", id)
}

// AppendRefused appends the payload that refuses a table.
func AppendRefused(dst []byte, id, reason string) []byte {
	return fmt.Appendf(dst, "ERR %s %s\n\x00", id, reason)
}

func untilNUL(b []byte) string {
	s, _, _ := strings.Cut(string(b), "\x00")
	return s
}
