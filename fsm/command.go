package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/golang/snappy"
	"github.com/hashicorp/go-msgpack/v2/codec"
)

// RequestID identifies a request. A request that is proposed again after an unknown outcome has the same id and takes
// effect only once. The zero id is not deduplicated.
//
// Clients cannot supply one as an idempotency key: Ice and RMR have no place for it, and most repeated changes are
// refused or have no effect.
type RequestID [16]byte

// Command is the content of one log entry: an op and the proposer's metadata.
type Command struct {
	// Request is a random id chosen by the node that received the request.
	Request RequestID
	// After, if not zero, is a request that must have succeeded. Otherwise the command is refused with [ErrChanged]. It
	// needs [Version5].
	After RequestID
	// Base is an index up to which no copy of the command was applied, such as the proposer's applied index when it
	// received the request. A command whose Base precedes the oldest remembered request is refused with [ErrForgotten].
	Base uint64
	// Repeat is true if the command may have other copies. Below [Version6], Base is checked only then.
	Repeat bool
	// Authority, if not zero, is the index of the state by which a node permitted the change. If access may have narrowed
	// since then, the command is refused with [ErrOutdated]. It needs [Version7].
	Authority uint64
	// Author, if not nil, limits that refusal to a change of its own access. It needs [Version8].
	Author *Author
	// Automatic marks a change that a node makes from its own configuration. It does not stand in the way of a restore.
	// It is ignored below [Version7].
	Automatic bool
	// Scope, if not empty, is that of a plan. The command is refused with [ErrChanged] if it would do more. It needs [Version13].
	Scope Scope
	// Time is the proposer's clock in Unix nanoseconds. It is for display only.
	Time int64
	// From identifies the client by protocol adapter and address. It is for display only.
	From string
	// Op is the change.
	Op Op
}

// The first byte of an encoded command is its format.
const (
	formatMsgpack = 1 // an envelope, the kind and the op, each in canonical msgpack
	formatSnappy  = 2 // the same, compressed as one Snappy block

	// A fence is formatMsgpack for the command that enters a cluster version. Older releases accept any version number, and
	// would then replay the later commands with other results. They stop at an unknown format.
	formatFence7  = 3
	formatFence8  = 4
	formatFence9  = 5
	formatFence10 = 6
	formatFence11 = 7
	formatFence12 = 8
	formatFence13 = 9
	formatFence14 = 10
)

// MaxCommand is the largest encoded command, in bytes.
const MaxCommand = 8 << 20

// ErrCommandSize is wrapped by the error for a command larger than [MaxCommand].
var ErrCommandSize = fmt.Errorf("over the limit of %d bytes for a log entry; split the change", MaxCommand)

type envelope struct {
	Request []byte `codec:"q,omitempty"`
	After   []byte `codec:"a,omitempty"`
	Base    uint64 `codec:"b,omitempty"`
	Repeat  bool   `codec:"r,omitempty"`
	Time    int64  `codec:"t,omitempty"`
	From    string `codec:"f,omitempty"`

	Authority uint64  `codec:"u,omitempty"`
	Automatic bool    `codec:"m,omitempty"`
	Author    *Author `codec:"w,omitempty"`
	Scope     Scope   `codec:"s,omitempty"`
}

// handle sorts map keys and distinguishes byte slices from strings, so that equal values have equal encodings.
var handle = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.Canonical = true
	h.RawToString = true
	h.Raw = true
	// MaxInitLen caps the initial allocation for a list, whatever length the input claims. Byte strings are read in
	// chunks of this size, with one copy per chunk.
	h.MaxInitLen = 1 << 16
	return h
}()

// A codec is larger than most commands, so those that have succeeded are reused.
var (
	encoders = sync.Pool{New: func() any { return codec.NewEncoder(io.Discard, handle) }}
	decoders = sync.Pool{New: func() any { return codec.NewDecoderBytes([]byte{}, handle) }}
)

// Encode returns the command's bytes.
func (c Command) Encode() ([]byte, error) {
	var buf bytes.Buffer
	if stage, large := c.Op.(StageRoutes); large {
		buf.Grow(sizeOf(stage.Blocks) + 1<<10)
	}
	buf.Grow(128)
	buf.WriteByte(formatOf(c.Op))
	enc := encoders.Get().(*codec.Encoder)
	enc.Reset(&buf)
	e := envelope{Base: c.Base, Repeat: c.Repeat, Time: c.Time, From: c.From, Authority: c.Authority, Automatic: c.Automatic}
	e.Author = c.Author
	e.Scope = c.Scope
	if c.Request != (RequestID{}) {
		e.Request = c.Request[:]
	}
	if c.After != (RequestID{}) {
		e.After = c.After[:]
	}
	if err := enc.Encode(e); err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	if err := encodeOp(enc, c.Op); err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	enc.Reset(io.Discard)
	encoders.Put(enc)
	if buf.Len() > MaxCommand {
		return nil, fmt.Errorf("encode command: %d bytes are %w", buf.Len(), ErrCommandSize)
	}
	return buf.Bytes(), nil
}

// EncodeFor is like Encode, but compresses the commands of a large load if the cluster version allows it. They repeat a
// few names many times, and the log database rewrites each entry along with the next two or three.
func (c Command) EncodeFor(version uint32) ([]byte, error) {
	b, err := c.Encode()
	if err != nil || !isLargeLoad(c.Op) || version < Version3 {
		return b, err
	}
	if block := snappy.Encode(nil, b[1:]); len(block) < len(b) {
		return append([]byte{formatSnappy}, block...), nil
	}
	return b, nil
}

// isLargeLoad reports whether op is a part of a large load of routes, or all of it.
func isLargeLoad(op Op) bool {
	switch o := op.(type) {
	case StageRoutes:
		return true
	case ChangeRoutes:
		return sizeOf(o.Blocks) > partSize
	}
	return false
}

func formatOf(op Op) byte {
	var version uint32
	switch o := op.(type) {
	case Init:
		version = o.Version
	case RaiseVersion:
		version = o.Version
	case Batch:
		format := byte(formatMsgpack)
		for _, part := range o.Ops {
			format = max(format, formatOf(part))
		}
		return format
	}
	switch {
	case version >= Version14:
		return formatFence14
	case version == Version13:
		return formatFence13
	case version == Version12:
		return formatFence12
	case version == Version11:
		return formatFence11
	case version == Version10:
		return formatFence10
	case version == Version9:
		return formatFence9
	case version == Version8:
		return formatFence8
	case version == Version7:
		return formatFence7
	}
	return formatMsgpack
}

// msgpackOf strips the format byte from an encoded command and decompresses the rest if necessary.
func msgpackOf(b []byte) ([]byte, error) {
	if len(b) == 0 || len(b) > MaxCommand {
		return nil, fmt.Errorf("invalid size of %d bytes", len(b))
	}
	switch b[0] {
	case formatMsgpack, formatFence7, formatFence8, formatFence9, formatFence10, formatFence11, formatFence12, formatFence13, formatFence14:
		return b[1:], nil
	case formatSnappy:
		if n, err := snappy.DecodedLen(b[1:]); err == nil && n >= MaxCommand {
			return nil, fmt.Errorf("decompressed size of %d bytes is too large", n)
		}
		return snappy.Decode(nil, b[1:])
	}
	return nil, fmt.Errorf("unknown format %d (this binary supports up to %d)", b[0], formatFence14)
}

func encodeOp(enc *codec.Encoder, op Op) error {
	if err := enc.Encode(uint16(op.Kind())); err != nil {
		return err
	}
	batch, ok := op.(Batch)
	if !ok {
		return enc.Encode(op)
	}
	if err := enc.Encode(len(batch.Ops)); err != nil {
		return err
	}
	for _, part := range batch.Ops {
		if part.Kind() == KindBatch {
			return errors.New("batches cannot be nested")
		}
		if err := encodeOp(enc, part); err != nil {
			return err
		}
	}
	return nil
}

// ErrCommand is wrapped by the error for bytes that this binary cannot decode as a command.
var ErrCommand = errors.New("cannot decode command")

// DecodeCommand decodes a command. Every error wraps [ErrCommand].
func DecodeCommand(b []byte) (Command, error) {
	b, err := msgpackOf(b)
	if err != nil {
		return Command{}, fmt.Errorf("%w: %v", ErrCommand, err)
	}
	dec := decoders.Get().(*codec.Decoder)
	dec.ResetBytes(b)
	var e envelope
	if err := dec.Decode(&e); err != nil {
		return Command{}, fmt.Errorf("%w: envelope: %v", ErrCommand, err)
	}
	c := Command{Base: e.Base, Repeat: e.Repeat, Time: e.Time, From: e.From, Authority: e.Authority, Automatic: e.Automatic}
	c.Author = e.Author
	c.Scope = e.Scope
	if len(e.Request) != 0 && copy(c.Request[:], e.Request) != len(c.Request) {
		return Command{}, fmt.Errorf("%w: request id of %d bytes", ErrCommand, len(e.Request))
	}
	if len(e.After) != 0 && copy(c.After[:], e.After) != len(c.After) {
		return Command{}, fmt.Errorf("%w: request id of %d bytes", ErrCommand, len(e.After))
	}
	if c.Op, err = decodeOp(dec, true); err != nil {
		return Command{}, fmt.Errorf("%w: %v", ErrCommand, err)
	}
	if dec.NumBytesRead() != len(b) {
		return Command{}, fmt.Errorf("%w: trailing bytes", ErrCommand)
	}
	dec.ResetBytes([]byte{}) // it ignores nil
	decoders.Put(dec)
	return c, nil
}

func read[T Op](dec *codec.Decoder) (Op, error) {
	var op T
	err := dec.Decode(&op)
	return op, err
}

func decodeOp(dec *codec.Decoder, batch bool) (Op, error) {
	var kind Kind
	if err := dec.Decode(&kind); err != nil {
		return nil, fmt.Errorf("kind: %v", err)
	}
	if kind == KindBatch && batch {
		return decodeBatch(dec)
	}
	reader := kind.spec().decode
	if reader == nil {
		return nil, fmt.Errorf("kind %d is unknown", kind)
	}
	op, err := reader(dec)
	if err != nil {
		return nil, fmt.Errorf("kind %d: %v", kind, err)
	}
	return op, nil
}

func decodeBatch(dec *codec.Decoder) (Op, error) {
	var n int
	if err := dec.Decode(&n); err != nil || n < 0 || n > MaxCommand {
		return nil, fmt.Errorf("batch of %d: %v", n, err)
	}
	var b Batch
	for range n {
		op, err := decodeOp(dec, false)
		if err != nil {
			return nil, err
		}
		b.Ops = append(b.Ops, op)
	}
	return b, nil
}

// Encode encodes the result for sending to another node.
func (r Result) Encode() ([]byte, error) {
	var b []byte
	err := codec.NewEncoderBytes(&b, handle).Encode(r)
	return b, err
}

// DecodeResult reads what [Result.Encode] wrote.
func DecodeResult(b []byte) (Result, error) {
	var r Result
	if err := codec.NewDecoderBytes(b, handle).Decode(&r); err != nil {
		return Result{}, fmt.Errorf("decode result: %w", err)
	}
	return r, nil
}
