package routing

import (
	"fmt"
	"slices"
)

// Severity determines whether a finding prevents a text from being loaded.
type Severity uint8

const (
	// Warning does not prevent loading.
	Warning Severity = iota
	// Error rejects the entire text.
	Error
)

// String returns "warning" or "error".
func (s Severity) String() string {
	if s == Error {
		return "error"
	}
	return "warning"
}

// MarshalText implements encoding.TextMarshaler.
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Severity) UnmarshalText(b []byte) error {
	switch string(b) {
	case "error":
		*s = Error
	case "warning":
		*s = Warning
	default:
		return fmt.Errorf("unknown severity %s", quote(string(b)))
	}
	return nil
}

// Code is the machine-readable kind of a finding.
type Code string

// The kinds of finding. Some can be either a warning or an error; see [Finding.Severity].
const (
	BadCount       Code = "count"           // the end record has the wrong record count
	BadStructure   Code = "structure"       // a record outside a table, or a table without an end
	ShortRecord    Code = "short-record"    // fields are missing
	BareWord       Code = "bare-word"       // a keyword without fields, which crashes RMR
	MisreadWord    Code = "misread-word"    // an unknown keyword that RMR mistakes for a known one
	UnknownWord    Code = "unknown-word"    // an unknown keyword, for which RMR ignores the record
	TooMany        Code = "too-many"        // a limit is exceeded, and RMR would drop the excess
	BadNumber      Code = "number"          // not a 32-bit integer
	BadMEID        Code = "meid"            // an empty, invalid or overlong MEID
	BadEndpoint    Code = "endpoint"        // an invalid endpoint or owner
	BadSender      Code = "sender"          // a sender that matches no application
	EmptyMember    Code = "empty-member"    // an empty group member, which crashes RMR on send
	GluedComment   Code = "glued-comment"   // # without a preceding space, which RMR treats as data
	CommentBar     Code = "comment-bar"     // | in a comment, after which RMR resumes parsing
	BadText        Code = "text"            // a NUL byte, invalid UTF-8, or empty input
	StrayBlank     Code = "stray-blank"     // white space that RMR would take as part of a name
	Duplicate      Code = "duplicate"       // a later record replaces an earlier one
	Shadowed       Code = "shadowed"        // an entry that can never match
	OldRecord      Code = "rte"             // the older form of mse
	KeyZero        Code = "key-zero"        // type 0 with sub id 0
	ReservedType   Code = "reserved-type"   // a message type that RMR reserves
	ExtraField     Code = "extra-field"     // a surplus field, which RMR ignores
	ManyMEIDs      Code = "many-meids"      // more MEIDs than RMR reads from one record
	SameProgram    Code = "same-program"    // a group lists one application under two names
	UnknownTopic   Code = "unknown-topic"   // there is no such topic
	FurtherFinding Code = "further-finding" // more findings exist than are listed
)

// Finding is a warning or error about a route table text.
type Finding struct {
	Line     int      `json:"line"`   // one-based
	Column   int      `json:"column"` // one-based, in bytes
	Severity Severity `json:"severity"`
	Code     Code     `json:"code"`
	Text     string   `json:"text"` // the message, without the position
}

// String returns the finding as one line.
func (f Finding) String() string {
	return fmt.Sprintf("line %d, column %d: %v: %s", f.Line, f.Column, f.Severity, f.Text)
}

// SyntaxError is the error for a text that [Parse] rejected.
type SyntaxError struct {
	Findings []Finding // all findings, including warnings, in source order
}

// Error returns the first error and how many more there are.
func (e *SyntaxError) Error() string {
	errs := e.errors()
	text := fmt.Sprintf("line %d, column %d: %s", errs[0].Line, errs[0].Column, errs[0].Text)
	if n := len(errs) - 1; n > 0 {
		text += fmt.Sprintf(" (and %d more)", n)
	}
	return text
}

// Line returns the line of the first error.
func (e *SyntaxError) Line() int { return e.errors()[0].Line }

func (e *SyntaxError) errors() []Finding {
	return slices.DeleteFunc(slices.Clone(e.Findings), func(f Finding) bool { return f.Severity != Error })
}

// maxFindings is the number of findings listed for each severity. One FurtherFinding stands for the rest.
const maxFindings = 500

// findings collects the findings of a parser.
type findings struct {
	list  []Finding
	count [3]int // by severity, and then the blocks that were left out, which other warnings must not hide
}

func (f *findings) add(severity Severity, line int, at field, code Code, text string) {
	count := &f.count[severity]
	if severity == Warning && code == BadCount {
		count = &f.count[2]
	}
	*count++
	switch n := *count; {
	case n > maxFindings+1:
		return
	case n == maxFindings+1:
		code, text = FurtherFinding, fmt.Sprintf("more than %d findings: the rest is not listed", maxFindings)
	}
	f.list = append(f.list, Finding{line, at.column, severity, code, text})
}
