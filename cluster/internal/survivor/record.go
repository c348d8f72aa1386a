// Package survivor checks the order in which a recovery has listed its survivors. Only the first one's log is kept, and
// floe recover sees one directory at a time. So each survivor records where its log ended, and the others compare that
// with the first one's before they replicate from it. Start reading at [Record] and [Tracker].
package survivor

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"floe/cluster/atomicfile"
	"floe/cluster/internal/raftnet"
	"floe/cluster/logstore"
)

// File holds the Record in a data directory. It is not a part of identity.json, in which older releases refuse unknown
// fields.
const File = "survivor.json"

// Report is the part of a Record that hellos carry.
type Report struct {
	// Last is where this node's log ended before the recovery.
	Last raftnet.Position `json:"last"`
	// Kept is where the first survivor's log ended. It is zero until this node has learned that.
	Kept raftnet.Position `json:"kept,omitzero"`
	// Settled is set once the node may take part in the recovered cluster: it was not ahead of the first survivor, or the
	// operator has given up its changes.
	Settled bool `json:"settled,omitempty"`
}

// Member is a survivor with its peer address.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

// Record describes this node's part in its last recovery.
type Record struct {
	Report
	// Cluster is the name of the recovered cluster.
	Cluster string `json:"cluster"`
	// Members are the survivors, in the order of --members.
	Members []Member `json:"members"`
	// Saved names the subdirectory with the files from before the recovery.
	Saved string `json:"saved"`
	// Waiting lists the other survivors that have not settled, and Ahead those among them that have reported a later log.
	// Only the first survivor keeps these lists.
	Waiting []string `json:"waiting,omitempty"`
	Ahead   []string `json:"ahead,omitempty"`
}

// NewRecord returns the record, without Saved, of the survivor id whose log ends at last.
func NewRecord(cluster, id string, members []Member, last raftnet.Position) Record {
	r := Record{Report: Report{Last: last}, Cluster: cluster, Members: members}
	if id != members[0].ID {
		return r
	}

	r.Kept = last
	r.Settled = true
	for _, m := range members[1:] {
		r.Waiting = append(r.Waiting, m.ID)
	}
	return r
}

// Read returns the record in dir, or nil if no recovery has made the named cluster there. It returns a
// *logstore.CorruptError if the file is invalid.
func Read(dir, cluster string) (*Record, error) {
	path := filepath.Join(dir, File)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var r Record
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, &logstore.CorruptError{File: path, Err: err}
	}
	if len(r.Members) == 0 {
		return nil, &logstore.CorruptError{File: path, Err: errors.New("it lists no survivor")}
	}
	if r.Cluster != cluster {
		return nil, nil
	}
	return &r, nil
}

// Write atomically and durably replaces the record in dir.
func (r Record) Write(dir string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, File), append(text, '\n'))
}
