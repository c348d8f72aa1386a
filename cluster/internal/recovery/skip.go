package recovery

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/storage"
	"floe/cluster/logstore"
	"floe/fsm"
)

// Skip replaces a log entry with an empty command. It returns the path of a file with the entry's original data, or ""
// if the entry had already been skipped.
func Skip(dir, node string, index uint64) (copied string, err error) {
	d, err := storage.Open(dir, hclog.NewNullLogger(), logstore.Config{})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, d.Store.Close()) }()
	entry, err := skippable(d.Store, d.Snaps.Newest(), node, index)
	if err != nil {
		return "", err
	}
	nothing, err := emptyCommand(index)
	if err != nil || string(nothing) == string(entry.Data) {
		return "", err
	}
	path := filepath.Join(dir, fmt.Sprintf("skipped-%d", index))
	if err := os.WriteFile(path, entry.Data, 0o600); err != nil {
		return "", err
	}
	return path, d.Store.Replace(index, nothing)
}

// skippable returns the entry, or an error if it cannot be skipped.
func skippable(store *logstore.Store, snapshot uint64, node string, index uint64) (*raft.Log, error) {
	last, err := store.LastIndex()
	if err != nil {
		return nil, err
	}
	switch {
	case index > last:
		return nil, fmt.Errorf("node %q has no entry %d: its log ends at %d; nothing was changed", node, index, last)
	case index <= snapshot:
		return nil, fmt.Errorf("entry %d is in the snapshot at %d of node %q, so it was already applied; "+
			"nothing was changed", index, snapshot, node)
	}
	entry := new(raft.Log)
	if err := store.GetLog(index, entry); err != nil {
		return nil, err
	}
	if entry.Type != raft.LogCommand {
		return nil, fmt.Errorf("entry %d of node %q is an internal Raft entry (%v) and can't be skipped; "+
			"nothing was changed", index, node, entry.Type)
	}
	return entry, nil
}

// emptyCommand returns the replacement for a skipped entry, which has the same bytes on every node.
func emptyCommand(index uint64) ([]byte, error) {
	c := fsm.Command{Base: index, From: "floe recover --skip", Op: fsm.Barrier{}}
	copy(c.Request[:], "skip")
	binary.BigEndian.PutUint64(c.Request[8:], index)
	return c.Encode()
}
