package iceimport

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"floe/transport/ice/icestorm"
)

// CheckNeighbours returns an error if a data directory near the database, or near dataDir, has superseded an identical
// database. No SuccessorFile leads there if v0.5.0 ran last, or if only data.mdb was copied. That directory could also
// belong to another service, so the operator has to decide, unless it serves at other ports.
func (s *Source) CheckNeighbours(dataDir string) error {
	hash, err := s.hashFile()
	if err != nil || hash == "" {
		return err
	}
	emptyDigest := Summarize("", &icestorm.Contents{}).Digest
	own, _ := os.Stat(dataDir) // it need not exist
	for _, dir := range s.neighbours(dataDir) {
		r, _ := ReadRecord(dir) // most neighbours are not floe's
		if r == nil || !r.Used || r.File != hash || s.isOtherService(r) {
			continue
		}
		info, _ := os.Stat(dir)
		empty := strings.HasPrefix(r.Contents, emptyDigest+"/") // unrelated empty databases are identical
		if !empty && !os.SameFile(info, own) {
			return fmt.Errorf("%s is older than the state in %s, which began with an identical database: to keep that "+
				"state, start once with its former configuration, or move it to %s; to import the old database anyway, "+
				"rename %s", s.file(), dir, dataDir, filepath.Join(dir, recordFile))
		}
	}
	return nil
}

// serves returns the topic manager's location, with the fixed ports for publishers.
func (s *Source) serves() *Adapter {
	all := s.Location.Manager
	fixed := slices.DeleteFunc(slices.Clone(s.Location.Publish.Addresses), func(a Address) bool { return a.Port == 0 })
	all.add(Adapter{Addresses: fixed})
	return &all
}

// isOtherService reports whether a record is known to share no port and no adapter id with this service. Hosts prove
// nothing, because a service can change its host and keep its clients.
func (s *Source) isOtherService(r *Record) bool {
	own, other := s.serves(), r.Serves
	if other == nil || other.isEmpty() || own.isEmpty() {
		return false
	}
	sharesPort := slices.ContainsFunc(own.Addresses, func(a Address) bool {
		return slices.ContainsFunc(other.Addresses, func(b Address) bool { return a.Port == b.Port })
	})
	sharesID := slices.ContainsFunc(own.IDs, func(id string) bool { return slices.Contains(other.IDs, id) })
	if len(own.IDs) > 0 && len(other.IDs) > 0 { // the ports of registered adapters are often unknown
		return !sharesID
	}
	return !sharesPort
}

// neighbours returns the paths inside and beside the database directory and beside dataDir, and the data directories of
// any databases among them.
func (s *Source) neighbours(dataDir string) (dirs []string) {
	near := slices.Concat(children(s.Dir), children(filepath.Join(s.Dir, "..")), children(filepath.Join(dataDir, "..")))
	for _, dir := range near {
		dirs = append(dirs, dir)
		other := Source{Dir: dir}
		if next, _ := other.Successor(); next != nil {
			dirs = append(dirs, next.Dir)
		}
		if _, err := os.Stat(other.file()); err == nil {
			dirs = append(dirs, children(dir)...)
		}
	}
	return dirs
}

func children(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // it may be missing, or belong to another user
	for _, e := range entries {
		paths = append(paths, filepath.Join(dir, e.Name()))
	}
	return paths
}
