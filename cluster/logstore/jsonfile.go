package logstore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"floe/cluster/atomicfile"
	"floe/cluster/datadir"
	"floe/cluster/helddir"
)

// maxJSON is the most that is read from a JSON file, in bytes.
const maxJSON = 1 << 20

// checksummed is a value that is stored as a JSON file with a checksum of its content.
type checksummed interface {
	// checksumField returns the field that holds the checksum.
	checksumField() *string
}

// encodeChecksummed returns v as JSON text with its checksum filled in.
func encodeChecksummed(v checksummed) ([]byte, error) {
	*v.checksumField() = ""
	plain, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	*v.checksumField() = jsonChecksum(plain)
	b, err := json.MarshalIndent(v, "", "  ")
	return append(b, '\n'), err
}

// decodeChecksummed decodes b into v and verifies the checksum. Unknown fields are errors, because the checksum, which
// is computed from v, would not cover them.
func decodeChecksummed(b []byte, v checksummed) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the JSON value")
	}
	got := *v.checksumField()
	*v.checksumField() = ""
	plain, err := json.Marshal(v)
	if err != nil {
		return err
	}
	*v.checksumField() = got
	if got != jsonChecksum(plain) {
		return errChecksum
	}
	return nil
}

func jsonChecksum(plain []byte) string {
	return fmt.Sprintf("crc32c:%08x", crc32.Checksum(plain, castagnoli))
}

func readSmall(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxJSON))
}

// writeChecksummed atomically replaces the file at path with v.
func writeChecksummed(path string, v checksummed) error {
	b, err := encodeChecksummed(v)
	if err != nil {
		return err
	}
	tmp := path + tmpSuffix
	if err := writeSynced(tmp, b); err != nil {
		return errors.Join(err, helddir.Remove(tmp))
	}
	if err := helddir.Rename(tmp, path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

func writeSynced(path string, b []byte) error {
	f, err := helddir.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// SyncDir makes the directory entries of dir durable.
func SyncDir(dir string) error { return atomicfile.SyncDir(dir) }

// readChecksummed reads the file at path into v. It returns a *CorruptError if the content is invalid.
func readChecksummed(path string, v checksummed) error {
	b, err := readSmall(path)
	if err != nil {
		return err
	}
	if err := decodeChecksummed(b, v); err != nil {
		return &CorruptError{File: path, Err: err}
	}
	return nil
}

// keysFile is the name of the gossip keyring in the data directory.
const keysFile = datadir.GossipKeys

// Keys is the gossip keyring, which is stored in gossip-keys.json once the keys have been changed. The first key
// encrypts outgoing messages.
type Keys struct {
	// Keys are 16, 24 or 32 bytes each.
	Keys [][]byte `json:"keys"`
	// Checksum is filled in by WriteKeys.
	Checksum string `json:"checksum"`
}

func (k *Keys) checksumField() *string { return &k.Checksum }

// ReadKeys reads gossip-keys.json in dir. It returns fs.ErrNotExist if the file is missing, and a *CorruptError if it
// is invalid.
func ReadKeys(dir string) (Keys, error) {
	path := filepath.Join(dir, keysFile)
	var k Keys
	if err := readChecksummed(path, &k); err != nil {
		return Keys{}, err
	}
	if len(k.Keys) == 0 {
		return Keys{}, &CorruptError{File: path, Err: errors.New("it contains no key")}
	}
	return k, nil
}

// WriteKeys atomically and durably replaces gossip-keys.json in dir.
func WriteKeys(dir string, k Keys) error {
	return writeChecksummed(filepath.Join(dir, keysFile), &k)
}

// witnessFile is the name of the file that records the other nodes' progress.
const witnessFile = "witness.json"

// Sight is the highest progress that this node has seen on another node. If that node later has less, it has lost data.
type Sight struct {
	// Incarnation is the node's incarnation, to which the other fields apply.
	Incarnation uint64 `json:"incarnation"`
	// Index is a committed log index that the node had stored.
	Index uint64 `json:"index"`
	// VoteTerm is a term that the node voted in, 0 for none.
	VoteTerm uint64 `json:"vote_term"`
}

// Witness is the content of witness.json. It holds a [Sight] for each other node, to detect a node that restarts from
// an outdated copy of its data. Losing the file does not harm the local node.
type Witness struct {
	// ClusterID is the cluster that the nodes belong to.
	ClusterID string `json:"cluster_id"`
	// Nodes holds the other nodes by id.
	Nodes map[string]Sight `json:"nodes"`
	// Checksum is filled in by WriteWitness.
	Checksum string `json:"checksum"`
}

func (w *Witness) checksumField() *string { return &w.Checksum }

// ReadWitness reads witness.json in dir. It returns fs.ErrNotExist if the file is missing, and a *CorruptError if it is
// invalid.
func ReadWitness(dir string) (Witness, error) {
	path := filepath.Join(dir, witnessFile)
	var w Witness
	if err := readChecksummed(path, &w); err != nil {
		return Witness{}, err
	}
	return w, nil
}

// WriteWitness atomically and durably replaces witness.json in dir.
func WriteWitness(dir string, w Witness) error {
	return writeChecksummed(filepath.Join(dir, witnessFile), &w)
}
