package slice

import (
	"errors"
	"fmt"
	"strings"

	"floe/transport/ice/proto"
)

// ErrTooLarge is wrapped by the error for a result over its limit.
var ErrTooLarge = errors.New("the result is too large")

// ErrClassEncoding is wrapped by the error for an event that no definitions can explain.
var ErrClassEncoding = errors.New("floe does not decode classes in encoding 1.0")

// ErrNotUTF8 is wrapped by the error for an event with a string in another encoding.
var ErrNotUTF8 = errors.New("the text is not UTF-8")

// dialect selects between the two readers of JSON. Apart from what is listed here, both have the same mapping.
type dialect byte

const (
	// forPeople is the dialect of the command line. It shows as much of an event as it can, and a long as a number.
	forPeople dialect = iota
	// forPrograms is the dialect of a node's clients, which act on the JSON alone. It has each long as a string, and
	// refuses an event or a value that would not survive the way back.
	forPrograms
)

// AppendJSON appends the parameters as a JSON object on one line. Every long is a string. limit bounds the bytes appended.
//
// [Definitions.AppendEncapsulation] makes an equivalent event of the result. An optional member that is not set is
// therefore null if it has a default, and it is an error if the JSON would lack a part of the event, such as the members
// of an unknown derived class. After an error, the result is dst.
func (s *Definitions) AppendJSON(dst []byte, operation string, encaps []byte, limit int) ([]byte, error) {
	op, err := s.findOrBuiltin(operation, false)
	if err != nil {
		return dst, err
	}
	return s.print(dst, op, encaps, printOptions{json: true, dialect: forPrograms, limit: limit})
}

// AppendEncapsulation appends the encapsulation for a JSON object, and returns the operation's mode. Blank args stand
// for {}. A long that is given as a number must be below 2^53 in magnitude. limit bounds the bytes appended. After an
// error, the result is dst.
func (s *Definitions) AppendEncapsulation(dst []byte, operation string, args []byte, limit int) (_ []byte, mode byte, err error) {
	op, err := s.findOrBuiltin(operation, true)
	if err != nil {
		return dst, 0, err
	}
	dst, err = s.encode(dst, op, args, forPrograms, limit)
	return dst, op.mode, err
}

// ShortText is like [Definitions.Text], but ends the text with "…" after about limit bytes. It still checks the whole
// event, and it knows the built-in operations.
func (s *Definitions) ShortText(operation string, encaps []byte, limit int) (string, error) {
	op, err := s.findOrBuiltin(operation, false)
	if err != nil {
		return "", err
	}
	text, err := s.print(nil, op, encaps, printOptions{limit: limit, truncate: true})
	return string(text), err
}

// JSON returns the parameters in an encapsulation as an object, by name. A long is a number.
func (s *Definitions) JSON(operation string, encaps []byte) ([]byte, error) {
	op, err := s.find(operation, false)
	if err != nil {
		return nil, err
	}
	return s.print(nil, op, encaps, printOptions{json: true, limit: maxOutput})
}

// Text returns an event as a call on one line, such as set(n=3).
func (s *Definitions) Text(operation string, encaps []byte) (string, error) {
	op, err := s.find(operation, false)
	if err != nil {
		return "", err
	}
	text, err := s.print(nil, op, encaps, printOptions{limit: maxOutput})
	return string(text), err
}

// Encode reverses [Definitions.JSON] and [Definitions.AppendJSON]. It returns an encapsulation in encoding 1.1.
func (s *Definitions) Encode(operation string, args []byte) ([]byte, error) {
	op, err := s.findOrBuiltin(operation, false)
	if err != nil {
		return nil, err
	}
	return s.encode(nil, op, args, forPeople, maxOutput)
}

// Mode returns the mode in which Ice calls an operation.
func (s *Definitions) Mode(operation string) (byte, error) {
	op, err := s.findOrBuiltin(operation, true)
	if err != nil {
		return 0, err
	}
	return op.mode, nil
}

// findOrBuiltin is like find, but also knows the operations of every Ice object.
func (s *Definitions) findOrBuiltin(name string, modeMatters bool) (*operation, error) {
	if strings.HasPrefix(name, "ice_") && len(s.operations[name]) == 0 {
		if op := builtinOperations[name]; op != nil {
			return op, nil
		}
	}
	return s.find(name, modeMatters)
}

var builtinOperations = map[string]*operation{
	"ice_ping": builtinOperation("ice_ping"),
	"ice_id":   builtinOperation("ice_id"),
	"ice_ids":  builtinOperation("ice_ids"),
	"ice_isA":  builtinOperation("ice_isA", member{name: "id", of: builtins["string"], tag: required}),
}

// builtinOperation has the mode in which Ice 3.7 calls these operations. A server that expects idempotent accepts it too.
func builtinOperation(name string, parameters ...member) *operation {
	return &operation{name: name, owner: anyClass.name, mode: proto.ModeNonmutating, parameters: newMembers(parameters)}
}

// sizeError is an [ErrTooLarge] with its own text.
type sizeError string

func (e sizeError) Error() string { return string(e) }
func (e sizeError) Unwrap() error { return ErrTooLarge }

func overLimit(limit int) error {
	return sizeError(fmt.Sprintf("the values take more than %d bytes", limit))
}

var errTooDeep = fmt.Errorf("values are nested more than %d deep", maxDepth)
