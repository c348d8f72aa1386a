// Package backup implements the file format that floe backup writes and floe restore reads: a header that describes the
// origin, the cluster's state, and a checksum over both. Start with [Write], and with [Copy], which verifies a backup
// while it copies it.
package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
)

// A backup consists of 8 bytes of magic, the format number and the header length (4 bytes each, big-endian), the header
// as JSON, the content from fsm.View.WriteBackup, and a SHA-256 of everything before it.
const (
	magic     = "floeback"
	format    = 1
	prefix    = len(magic) + 8
	maxHeader = 64 << 10
)

// Overhead is the maximum size in bytes of a backup without its content.
const Overhead = prefix + maxHeader + sha256.Size

// The errors for a file that is not a valid backup.
var (
	ErrForeign = errors.New("not a floe backup")
	ErrNewer   = errors.New("the backup has an unknown format; upgrade floe")
	ErrDamaged = errors.New("the backup is truncated or corrupt")
)

// Header describes a backup's origin and content.
type Header struct {
	// Program is the release of floe that created the backup, and Node is the id of the node.
	Program string `json:"program"`
	Node    string `json:"node"`
	// ClusterID and ClusterVersion identify the source cluster and its feature version.
	ClusterID      string `json:"cluster_id"`
	ClusterVersion uint32 `json:"cluster_version"`
	// Peers has the peer addresses of its voters and of Node, separated by commas. Releases up to v0.5.0 omit it.
	Peers string `json:"peers,omitempty"`
	// Index is the Raft index of the content, and Digest is its digest.
	Index  uint64 `json:"index"`
	Digest string `json:"digest"`
	// Time is the creation time by the node's clock, as RFC 3339 in UTC.
	Time string `json:"time"`
	// The number of items of each type.
	Topics      int `json:"topics"`
	Links       int `json:"links"`
	Subscribers int `json:"subscribers"`
	Routes      int `json:"routes"`
	MEIDs       int `json:"meids"`
	// Groups counts the durable queue groups, which are not among the Subscribers.
	Groups int `json:"groups,omitempty"`
	// SliceFiles counts the files of the Slice definitions.
	SliceFiles int `json:"slice_files,omitempty"`
	// Tokens and Grants are the numbers of access tokens and grants that the source cluster had. Access is true if the
	// content includes them.
	Tokens int  `json:"tokens,omitempty"`
	Grants int  `json:"grants,omitempty"`
	Access bool `json:"access,omitempty"`
	// Deny is true if its access default was deny, and Revoked is the number of its revoked certificates.
	Deny    bool `json:"deny,omitempty"`
	Revoked int  `json:"revoked,omitempty"`
}

// Addresses returns the items of Peers.
func (h Header) Addresses() []string {
	return strings.FieldsFunc(h.Peers, func(r rune) bool { return r == ',' })
}

// LacksAccess reports whether the backup was taken without the tokens, grants and revocations that its cluster had.
func (h Header) LacksAccess() bool { return !h.Access && (h.Deny || h.Tokens+h.Grants+h.Revoked > 0) }

// Write writes a backup with header h. It calls content to write the content.
func Write(to io.Writer, h Header, content func(io.Writer) error) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	sum := sha256.New()
	both := io.MultiWriter(to, sum)
	head := binary.BigEndian.AppendUint32([]byte(magic), format)
	head = binary.BigEndian.AppendUint32(head, uint32(len(text)))
	if _, err := both.Write(append(head, text...)); err != nil {
		return err
	}
	if err := content(both); err != nil {
		return err
	}
	_, err = to.Write(sum.Sum(nil))
	return err
}

// Size returns the number of bytes that [Write] would write. It encodes the backup and discards the output, which takes
// time but no memory. It returns ctx's error if ctx is done first.
func Size(ctx context.Context, h Header, content func(io.Writer) error) (int64, error) {
	c := counter{ctx: ctx}
	err := Write(&c, h, content)
	return c.n, err
}

// counter is a writer that counts and discards bytes, and fails once ctx is done.
type counter struct {
	ctx context.Context
	n   int64
}

func (c *counter) Write(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	c.n += int64(len(b))
	return len(b), nil
}

// Copy copies a backup unchanged and verifies it. It returns the header and the length in bytes. The error is
// [ErrForeign], [ErrNewer], [ErrDamaged], or one from reading or writing. After an error, discard what was written.
func Copy(to io.Writer, from io.Reader) (Header, int64, error) {
	c := &copier{to: to, sum: sha256.New()}
	in := io.TeeReader(from, c)
	h, err := readHeader(in)
	if err == nil {
		_, err = io.Copy(io.Discard, in)
	}
	switch {
	case c.err != nil:
		return Header{}, c.n, c.err
	case err != nil:
		return Header{}, c.n, err
	case !c.checksumMatches():
		return Header{}, c.n, fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	}
	return h, c.n, nil
}

// Content verifies a backup in memory, and returns its header and content. It returns the same errors as [Copy].
func Content(b []byte) (Header, []byte, error) {
	h, _, err := Copy(io.Discard, bytes.NewReader(b))
	if err != nil {
		return Header{}, nil, err
	}
	start := prefix + int(binary.BigEndian.Uint32(b[len(magic)+4:]))
	return h, b[start : len(b)-sha256.Size], nil
}

func readHeader(in io.Reader) (Header, error) {
	var h Header
	start := make([]byte, prefix)
	n, err := io.ReadFull(in, start)
	if string(start[:2]) == "\x1f\x8b" {
		return h, fmt.Errorf("%w: it is compressed; unpack it first with gzip -dc", ErrForeign)
	}
	if string(start[:min(n, len(magic))]) != magic[:min(n, len(magic))] || n == 0 && isEOF(err) {
		return h, ErrForeign
	}
	if err != nil {
		return h, headerError(err)
	}
	if f := binary.BigEndian.Uint32(start[len(magic):]); f != format {
		return h, fmt.Errorf("%w (format %d, known is %d)", ErrNewer, f, format)
	}
	size := binary.BigEndian.Uint32(start[len(magic)+4:])
	if size > maxHeader {
		return h, fmt.Errorf("%w: a header of %d bytes", ErrDamaged, size)
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(in, text); err != nil {
		return h, headerError(err)
	}
	if err := json.Unmarshal(text, &h); err != nil {
		return h, fmt.Errorf("%w: the header is not valid JSON", ErrDamaged)
	}
	return h, nil
}

func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

func headerError(err error) error {
	if isEOF(err) {
		return fmt.Errorf("%w: the header is incomplete", ErrDamaged)
	}
	return err
}

// copier forwards writes to another writer, and hashes everything but the last 32 bytes, which are the checksum.
type copier struct {
	to   io.Writer
	sum  hash.Hash
	n    int64
	tail []byte
	err  error
}

func (c *copier) Write(b []byte) (int, error) {
	c.n += int64(len(b))
	_, c.err = c.to.Write(b)
	if c.err != nil {
		return 0, c.err
	}
	c.tail = append(c.tail, b...)
	if over := len(c.tail) - sha256.Size; over > 0 {
		c.sum.Write(c.tail[:over])
		c.tail = append(c.tail[:0], c.tail[over:]...)
	}
	return len(b), nil
}

func (c *copier) checksumMatches() bool { return bytes.Equal(c.sum.Sum(nil), c.tail) }
