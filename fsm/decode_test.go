package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/raft"

	"floe/routing/derive"
	"floe/topics"
	"floe/topics/access"
)

func concatenated(t *testing.T, prefix string, records ...any) []byte {
	b := []byte(prefix)
	for _, r := range records {
		b = append(b, encoded(t, r)...)
	}
	return b
}

// A backup comes from a user, so a valid checksum does not make its content valid.
func TestSnapshotWithValidChecksumAndInvalidContentIsRefused(t *testing.T) {
	type head = snapshotHeader
	routes, ok := head{Routes: new(routesHeader)}, Token{Name: "a", Role: RoleRead, Hash: HashToken("a")}
	check := func(body []byte, want string) {
		t.Helper()
		sum := sha256.Sum256(body)
		_, _, err := readSnapshot(iotest.HalfReader(bytes.NewReader(append(body, sum[:]...))))
		if !errors.Is(err, ErrSnapshot) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: error = %v, want %q", body, err, want)
		}
	}
	check(concatenated(t, "notasnap", 1, head{}), "does not begin")
	check(concatenated(t, snapshotMagic, 0, head{}), "format 0")
	check(concatenated(t, snapshotMagic, snapshotFormat+1, head{}), "reads up to")
	for _, test := range []struct {
		want    string
		records []any
	}{
		{"header: EOF", nil},
		{"topic: EOF", []any{head{Topics: 1}}},
		{"with id 0", []any{head{Topics: 1}, topics.Topic{}}},
		{"request: EOF", []any{head{Requests: 1}}},
		{"app: EOF", []any{head{Apps: 1}}},
		{"apps are not in order", []any{head{Apps: 2}, App{Name: "b"}, App{Name: "a"}}},
		{"history: EOF", []any{head{Changes: 1}}},
		{"change 1 comes after 1", []any{head{Changes: 2}, Change{Index: 1}, Change{Index: 1}}},
		{"facts:", []any{head{Facts: &derive.Export{E2Ts: []string{""}}}}},
		{"token:", []any{head{Tokens: []Token{{}}}}},
		{"tokens are", []any{head{Tokens: []Token{{Name: "b"}, ok}}}},
		{"tokens are", []any{head{Tokens: slices.Repeat([]Token{ok}, MaxTokens+1)}}},
		{"grants:", []any{head{Grants: []access.Grant{{}}}}},
		{"routes: EOF", []any{routes}},
		{"entry: EOF", []any{routes, tablesHeader{Entries: 1}}},
		{"entry:", []any{routes, tablesHeader{Entries: 1}, RouteRecord{}}},
		{"owner: EOF", []any{routes, tablesHeader{Owners: 1}}},
		{"MEID: EOF", []any{routes, tablesHeader{MEIDs: 1}}},
		{"has owner 0 of 0", []any{routes, tablesHeader{MEIDs: 1}, meidRecord{}}},
		{"no port", []any{routes, tablesHeader{Owners: 1, MEIDs: 1}, "no port", meidRecord{MEID: "g"}}},
		{"routes: EOF", []any{routes, tablesHeader{Gone: 1 << 40}}},
		{"load: EOF", []any{head{Routes: &routesHeader{Loads: 1}}, tablesHeader{}}},
	} {
		check(concatenated(t, snapshotMagic+"\x01", test.records...), test.want)
	}
}

// An older binary would silently drop a field that its format does not have.
func TestEachNewerFieldRaisesTheSnapshotFormat(t *testing.T) {
	for _, h := range []snapshotHeader{
		{Distribution: new(Distribution)}, {Apps: 1}, {Facts: new(derive.Export)}, {Shift: 1},
		{Restore: new(stagedRestore)}, {Tokens: []Token{{}}}, {Changes: 1}, {Begin: 1},
	} {
		if got := h.format(); got != formatApps {
			t.Errorf("format of %+v = %d, want %d", h, got, formatApps)
		}
	}
}

// flakySink fails one of its writes.
type flakySink struct {
	raft.DiscardSnapshotSink
	untilFailure int
	cancelled    bool
}

func (s *flakySink) Cancel() error { s.cancelled = true; return nil }

func (s *flakySink) Write(b []byte) (int, error) {
	if s.untilFailure--; s.untilFailure == -1 {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}

func TestSnapshotReportsEveryIOError(t *testing.T) {
	s := New(Config{})
	for write := range 2 { // the content, then the checksum
		snapshot, _ := s.Snapshot()
		sink := &flakySink{untilFailure: write}
		if err := snapshot.Persist(sink); !errors.Is(err, io.ErrClosedPipe) || !sink.cancelled {
			t.Errorf("write %d: error = %v, cancelled = %v", write, err, sink.cancelled)
		}
	}
	r, w := io.Pipe()
	w.CloseWithError(io.ErrNoProgress)
	if err := s.Restore(r); !errors.Is(err, io.ErrNoProgress) {
		t.Errorf("Restore = %v, want the reader's error", err)
	}
	if _, err := r.Read(nil); !errors.Is(err, io.ErrClosedPipe) {
		t.Error("Restore did not close its reader")
	}
	var b bytes.Buffer
	if err := errors.Join(s.View().WriteBackup(&b), s.Restore(io.NopCloser(iotest.OneByteReader(&b)))); err != nil {
		t.Errorf("Restore from short reads = %v", err)
	}
}

func TestDecodeErrorNamesTheInvalidPartOfACommand(t *testing.T) {
	for want, b := range map[string][]byte{
		"unknown format 11":                {11},
		"invalid size":                     make([]byte, MaxCommand+1),
		"unknown format 0":                 make([]byte, MaxCommand),
		"decompressed size":                binary.AppendUvarint([]byte{formatSnappy}, MaxCommand),
		"envelope":                         {formatMsgpack},
		"id of 1 bytes":                    concatenated(t, "\x01", envelope{After: []byte{1}}, KindBarrier, Barrier{}),
		"kind: ":                           concatenated(t, "\x01", envelope{}),
		"batch of 0":                       concatenated(t, "\x01", envelope{}, KindBatch),
		"batch of -1":                      concatenated(t, "\x01", envelope{}, KindBatch, -1),
		"batch of 8388609":                 concatenated(t, "\x01", envelope{}, KindBatch, MaxCommand+1),
		"kind 10 is unknown":               concatenated(t, "\x01", envelope{}, KindBatch, 1, KindBatch, 0),
		fmt.Sprint("kind ", len(commands)): concatenated(t, "\x01", envelope{}, len(commands)),
	} {
		if _, err := DecodeCommand(b); !errors.Is(err, ErrCommand) || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want %q", err, want)
		}
	}
	if _, err := DecodeResult(nil); err == nil {
		t.Error("DecodeResult accepts empty input")
	}
}

func TestEachVersionFrom7HasFormatsThatOlderReleasesRefuse(t *testing.T) {
	commands := map[uint32]byte{Version6: 1, Version7: 3, Version8: 4, Version9: 5, Version10: 6, Version11: 7, Version12: 8, Version13: 9, Version14: 10}
	snapshots := map[uint32]uint16{Version6: 1, Version7: 6, Version8: 7, Version9: 8, Version10: 9, Version11: 10, Version12: 11, Version13: 12, Version14: 13}
	for version := uint32(Version6); version <= ProgramVersion; version++ {
		batch := Batch{Ops: []Op{Init{Version: version}, CreateTopic{Name: "a"}}}
		for _, op := range []Op{Init{Version: version}, RaiseVersion{version}, batch} {
			b, _ := Command{Op: op}.Encode()
			if _, err := DecodeCommand(b); err != nil || b[0] != commands[version] {
				t.Errorf("%+v has format %d: %v", op, b[0], err)
			}
		}
		if format := (&snapshotHeader{Version: version}).format(); format != snapshots[version] {
			t.Errorf("a snapshot of version %d has format %d", version, format)
		}
	}
}
