package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"floe/routing/derive"
	"floe/topics"
	"floe/topics/access"
)

// A snapshot consists of an eight-byte magic string, a format number, a header, the topics sorted by name, the
// remembered requests (oldest first), the apps, the history, the routes, and a SHA-256 of all preceding bytes. Two
// nodes at the same index write identical bytes. A snapshot uses the oldest format that can hold the state, so that
// older binaries can read it if possible. Format 2 added routes. Format 3 added apps, distribution settings, restored
// backups, tokens and the history. Format 4 added grants, which an older binary would silently drop. Format 5 added
// the state of cluster version 6, such as policies. Formats 6 to 13 are any state of cluster versions 7 to 14.
const (
	snapshotMagic   = "floesnap"
	formatGraph     = 1
	formatRoutes    = 2
	formatApps      = 3
	formatGrants    = 4
	formatVersion6  = 5
	formatVersion7  = 6
	formatVersion8  = 7
	formatVersion9  = 8
	formatVersion10 = 9
	formatVersion11 = 10
	formatVersion12 = 11
	formatVersion13 = 12
	formatVersion14 = 13
	snapshotFormat  = formatVersion14
)

// ErrSnapshot is wrapped by the error for a snapshot that cannot be decoded.
var ErrSnapshot = errors.New("not a snapshot this program can read")

type snapshotHeader struct {
	Index       uint64   `codec:"x"`
	ClusterID   string   `codec:"id"`
	Version     uint32   `codec:"v"`
	Instance    string   `codec:"ice"`
	Serial      uint64   `codec:"ser"`
	UserChanges uint64   `codec:"uc"`
	Members     []Member `codec:"m,omitempty"`
	Clusters    []Peer   `codec:"c,omitempty"`
	Servers     []Server `codec:"srv,omitempty"`
	Topics      int      `codec:"nt"`
	Requests    int      `codec:"nr"`
	Floor       uint64   `codec:"fl"`
	// Added in cluster version 4.
	ExpectedVoters int      `codec:"ev,omitempty"`
	Listeners      []string `codec:"ls,omitempty"`
	Files          []File   `codec:"fs,omitempty"`
	// Routes is nil in format 1.
	Routes *routesHeader `codec:"rt,omitempty"`
	// Added in format 3.
	Distribution *Distribution  `codec:"d,omitempty"`
	Apps         int            `codec:"na,omitempty"`
	Facts        *derive.Export `codec:"f,omitempty"`
	Shift        uint64         `codec:"sh,omitempty"`
	Restore      *stagedRestore `codec:"rs,omitempty"`
	Tokens       []Token        `codec:"tk,omitempty"`
	Changes      int            `codec:"nc,omitempty"`
	Begin        uint64         `codec:"hf,omitempty"`

	// Added in format 4.
	Grants []access.Grant `codec:"gr,omitempty"`

	// Added in format 5. Credentials is set if a subscription records its credentials.
	Access      *access.Policy `codec:"ap,omitempty"`
	Credentials bool           `codec:"cr,omitempty"`
	Policies    []Policy       `codec:"po,omitempty"`

	// Added in cluster version 7. They need no new format, because only a member of such a cluster has a use for them.
	Narrowed   uint64 `codec:"an,omitempty"`
	Withdrawn  uint64 `codec:"aw,omitempty"`
	Automatic  uint64 `codec:"ac,omitempty"`
	FromBackup string `codec:"fb,omitempty"`

	Destroyed *destroyedIDs `codec:"dt,omitempty"`
	// The key "ep" is taken. Snapshots of cluster versions 7 to 11 list ended policies under it, which the decoder skips.

	// Added in cluster version 8.
	Restoration *Restoration `codec:"rn,omitempty"`
	Departed    []string     `codec:"dp,omitempty"`
	AccessAt    int64        `codec:"at,omitempty"`

	// Added in cluster version 12.
	Slice *Slice `codec:"sl,omitempty"`

	// Added in cluster version 13.
	AccessSource  *AccessSource  `codec:"as,omitempty"`
	LatestPeriods []LatestPeriod `codec:"lp,omitempty"`
}

// snapshot implements raft.FSMSnapshot. The view is immutable and the requests are a copy.
type snapshot struct {
	view     *View
	requests []savedRequest
	floor    uint64
}

// Snapshot captures the current state for Raft to persist.
func (s *State) Snapshot() (raft.FSMSnapshot, error) {
	if s.Halted() != nil {
		return nil, errHalted
	}
	return &snapshot{view: s.View(), requests: s.requests.list(), floor: s.requests.floor}, nil
}

// Persist writes the snapshot to raft's sink.
func (p *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := p.write(sink); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// Release has nothing to free.
func (p *snapshot) Release() {}

func (p *snapshot) write(to io.Writer) error {
	sum := sha256.New()
	buf := bufio.NewWriterSize(io.MultiWriter(to, sum), 1<<16)
	buf.WriteString(snapshotMagic)
	enc := &recordEncoder{to: codec.NewEncoder(buf, handle)}
	p.encode(enc)
	if enc.err != nil {
		return enc.err
	}
	if err := buf.Flush(); err != nil {
		return err
	}
	_, err := to.Write(sum.Sum(nil))
	return err
}

// recordEncoder keeps its first error and writes nothing after it.
type recordEncoder struct {
	to  *codec.Encoder
	err error
}

func (e *recordEncoder) put(record any) {
	if e.err == nil {
		e.err = e.to.Encode(record)
	}
}

func (p *snapshot) encode(enc *recordEncoder) {
	v := p.view
	head := snapshotHeader{
		Index: v.Index, ClusterID: v.ClusterID, Version: v.Version, Instance: v.Graph.Instance(), Serial: v.Graph.Serial(),
		ExpectedVoters: v.ExpectedVoters, Listeners: v.Listeners, Files: v.Files,
		UserChanges: v.UserChanges, Members: v.Members, Clusters: v.Clusters, Servers: v.Servers,
		Narrowed: v.Access.Narrowed, Withdrawn: v.Access.Withdrawn,
		Automatic: v.automaticChanges, FromBackup: v.FromBackup,
		Topics: v.Graph.Len(), Requests: len(p.requests), Floor: p.floor, Routes: headerOf(v.Routes),
	}
	if v.Distribution.Version != 0 {
		head.Distribution = &v.Distribution
	}
	head.Apps, head.Shift, head.Restore = len(v.Apps), v.Shift, v.restore
	head.Tokens, head.Grants, head.Policies = v.Tokens, v.Grants.Grants(), v.Policies
	if policy := v.Grants.Policy(); !policy.IsZero() {
		head.Access = &policy
	}
	head.Credentials = v.hasCredentials()
	head.Destroyed = v.destroyed
	head.Slice = v.Slice
	head.LatestPeriods = v.LatestPeriods
	head.Departed = v.Departed
	head.AccessAt = v.accessChangedAt
	if v.AccessSource != (AccessSource{}) {
		head.AccessSource = &v.AccessSource
	}
	if v.Restoration != (Restoration{}) {
		head.Restoration = &v.Restoration
	}
	head.Changes, head.Begin = v.History.Len(), v.History.Floor()
	if !v.Routes.Facts.Empty() {
		facts := v.Routes.Facts.Export()
		head.Facts = &facts
	}
	enc.put(head.format())
	enc.put(head)
	for t := range v.Graph.All() {
		enc.put(t)
	}
	for _, r := range p.requests {
		enc.put(r)
	}
	for i := range v.Apps {
		enc.put(&v.Apps[i])
	}
	for _, c := range v.History.changes {
		enc.put(c)
	}
	if head.Routes != nil {
		encodeRoutes(enc, v.Routes)
	}
}

func (h *snapshotHeader) facts() (facts *derive.Facts, err error) {
	if h.Facts != nil {
		if facts, err = derive.Import(*h.Facts); err != nil {
			return nil, err
		}
	}
	facts, _, err = factsAt(h.Version, facts)
	return facts, err
}

func (h *snapshotHeader) format() uint16 {
	switch {
	case h.Version >= Version14:
		return formatVersion14
	case h.Version == Version13:
		return formatVersion13
	case h.Version == Version12:
		return formatVersion12
	case h.Version == Version11:
		return formatVersion11
	case h.Version == Version10:
		return formatVersion10
	case h.Version == Version9:
		return formatVersion9
	case h.Version == Version8:
		return formatVersion8
	case h.Version == Version7:
		return formatVersion7
	case h.Access != nil, h.Credentials, len(h.Policies) > 0 || h.hasVersion6Routing():
		return formatVersion6
	case len(h.Grants) > 0:
		return formatGrants
	case h.Distribution != nil || h.Apps > 0 || h.Facts != nil || h.Shift > 0 || h.Restore != nil ||
		len(h.Tokens) > 0 || h.Changes > 0 || h.Begin > 0:
		return formatApps
	case h.Routes != nil:
		return formatRoutes
	}
	return formatGraph
}

// Restore replaces the state with a snapshot. On error, the state is unchanged.
func (s *State) Restore(from io.ReadCloser) error {
	defer from.Close()
	view, requests, err := readSnapshot(from)
	if err != nil {
		return err
	}
	s.requests = requests
	s.halt.Store(nil)
	s.publish(view)
	return nil
}

// readSnapshot decodes a snapshot while streaming it, and verifies the checksum before returning it.
func readSnapshot(from io.Reader) (*View, *requestLog, error) {
	body := newChecksumReader(from)
	in := bufio.NewReaderSize(body, 1<<16)
	view, requests, err := readBody(in)
	if _, drain := io.Copy(io.Discard, in); drain != nil {
		return nil, nil, fmt.Errorf("read snapshot: %w", drain)
	}
	if !body.valid() {
		return nil, nil, fmt.Errorf("%w: its checksum does not fit", ErrSnapshot)
	}
	return view, requests, err
}

func readBody(in io.Reader) (*View, *requestLog, error) {
	magic := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(in, magic); err != nil || string(magic) != snapshotMagic {
		return nil, nil, fmt.Errorf("%w: it does not begin as one", ErrSnapshot)
	}
	dec := codec.NewDecoder(in, handle)
	var format uint16
	if err := dec.Decode(&format); err != nil || format < formatGraph || format > snapshotFormat {
		return nil, nil, fmt.Errorf("%w: format %d (this program reads up to %d)", ErrSnapshot, format, snapshotFormat)
	}
	return decodeSnapshot(dec)
}

func decodeSnapshot(dec *codec.Decoder) (*View, *requestLog, error) {
	var head snapshotHeader
	if err := dec.Decode(&head); err != nil {
		return nil, nil, fmt.Errorf("%w: header: %v", ErrSnapshot, err)
	}
	all := make([]topics.Topic, 0, min(max(head.Topics, 0), topics.MaxTopics))
	for range head.Topics {
		var t topics.Topic
		if err := dec.Decode(&t); err != nil {
			return nil, nil, fmt.Errorf("%w: topic: %v", ErrSnapshot, err)
		}
		all = append(all, t)
	}
	graph, err := topics.Restore(head.Instance, head.Serial, all)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %v", ErrSnapshot, err)
	}
	requests := newRequestLog()
	requests.floor = head.Floor
	for range head.Requests {
		var p savedRequest
		if err := dec.Decode(&p); err != nil {
			return nil, nil, fmt.Errorf("%w: request: %v", ErrSnapshot, err)
		}
		var id RequestID
		copy(id[:], p.Request)
		requests.remember(id, keptResult{p.Result, p.Packed})
	}
	var apps []App
	for range head.Apps {
		var a App
		if err := dec.Decode(&a); err != nil {
			return nil, nil, fmt.Errorf("%w: app: %v", ErrSnapshot, err)
		}
		apps = append(apps, a)
	}
	if !slices.IsSortedFunc(apps, func(a, b App) int { return strings.Compare(a.Name, b.Name) }) {
		return nil, nil, fmt.Errorf("%w: apps are not in order", ErrSnapshot)
	}
	history, err := decodeHistory(dec, head.Changes, head.Begin)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: history: %v", ErrSnapshot, err)
	}
	facts, err := head.facts()
	if err != nil {
		return nil, nil, fmt.Errorf("%w: facts: %v", ErrSnapshot, err)
	}
	routes, err := decodeRoutes(dec, head.Routes, facts)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: routes: %v", ErrSnapshot, err)
	}
	if err := errors.Join(checkTokens(head.Tokens), checkPolicies(head.Policies), checkLatestPeriods(head.LatestPeriods)); err != nil {
		return nil, nil, err
	}
	view := &View{
		Index: head.Index, ClusterID: head.ClusterID, Version: head.Version, Graph: graph, UserChanges: head.UserChanges,
		ExpectedVoters: head.ExpectedVoters, Listeners: head.Listeners, Files: head.Files,
		Members: head.Members, Clusters: head.Clusters, Servers: head.Servers, Policies: head.Policies,
		Routes: routes, Apps: apps, Shift: head.Shift, restore: head.Restore, Tokens: head.Tokens, History: history,
		Access: AccessIndexes{Narrowed: head.Narrowed, Withdrawn: head.Withdrawn},

		automaticChanges: head.Automatic, FromBackup: head.FromBackup,
	}
	if view.Grants, err = newTable(head.Grants, head.Access); err != nil {
		return nil, nil, fmt.Errorf("%w: grants: %v", ErrSnapshot, err)
	}
	view.destroyed = head.Destroyed
	if head.Slice != nil {
		if view.Slice, err = SetSlice(*head.Slice).Checked(); err != nil {
			return nil, nil, fmt.Errorf("%w: %v", ErrSnapshot, err)
		}
	}
	view.LatestPeriods = head.LatestPeriods
	view.Departed = head.Departed
	view.accessChangedAt = head.AccessAt
	if head.AccessSource != nil {
		view.AccessSource = *head.AccessSource
	}
	if head.Restoration != nil {
		view.Restoration = *head.Restoration
	}
	if head.Distribution != nil {
		view.Distribution = *head.Distribution
	}
	return view, requests, nil
}

// checksumReader reads a stream that ends in a SHA-256 checksum. It returns and hashes the data before the checksum.
type checksumReader struct {
	from io.Reader
	sum  hash.Hash
	held []byte // bytes not yet returned, because they may be part of the checksum
	buf  []byte
	err  error
}

func newChecksumReader(from io.Reader) *checksumReader {
	return &checksumReader{from: from, sum: sha256.New(), buf: make([]byte, 1<<16)}
}

// Read implements io.Reader. It never returns the last 32 bytes of the stream.
func (s *checksumReader) Read(p []byte) (int, error) {
	for len(s.held) <= sha256.Size && s.err == nil {
		var n int
		n, s.err = s.from.Read(s.buf)
		s.held = append(s.held, s.buf[:n]...)
	}
	if len(s.held) <= sha256.Size {
		return 0, s.err
	}
	n := copy(p, s.held[:len(s.held)-sha256.Size])
	s.sum.Write(s.held[:n])
	s.held = s.held[n:]
	return n, nil
}

// valid reports whether the stream was read to EOF and its checksum matches.
func (s *checksumReader) valid() bool { return s.err == io.EOF && bytes.Equal(s.sum.Sum(nil), s.held) }
