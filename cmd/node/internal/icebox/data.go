package icebox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"floe/cluster"
	"floe/cluster/atomicfile"
	"floe/cluster/datadir"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/icebox/iceimport"
	iceconfig "floe/transport/ice/config"
)

// These empty files in a data directory record how its node was first started.
const (
	// replicaMarker means that the cluster was bootstrapped from IceStorm's replica properties. A node that has data
	// but no marker ignores those properties and keeps its peer port.
	replicaMarker = "ice-replica"
	// anyHostMarker means that an endpoint without a host listens on every interface, as in IceStorm. For a node that
	// has data but no marker, such as one of v0.3.0, it listens on --bind.
	anyHostMarker = "ice-any-host"
)

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

func hasState(dir string) bool { return exists(dir, datadir.Identity) }

// HasState reports whether the node has run before.
func (l *Launch) HasState() bool { return hasState(l.text("data")) }

// holdsState reports whether a node has run in dir, or a backup has been restored into it.
func holdsState(dir string) bool { return hasState(dir) || cluster.HoldsRestored(dir) }

// hasOlderData reports whether the node has run before without anyHostMarker.
func (l *Launch) hasOlderData() bool { return l.HasState() && !exists(l.text("data"), anyHostMarker) }

// planData chooses the data directory.
func (l *Launch) planData() {
	s := &l.service
	name := "floe"
	if s.Replica != nil {
		name += "-" + strconv.Itoa(s.Replica.ID)
	}
	dir := filepath.Join(s.Database, name)
	if s.FreezeHome != "" && l.InPlace && !hasState(dir) { // v0.3.0 used dir even then
		inHome := filepath.Join(s.FreezeHome, name)
		if s.Freeze != nil || holdsState(inHome) { // up to v0.7.0, DbHome applied to every version of Ice
			dir = inHome
		}
	}
	if former := filepath.Join(s.Database37, name); s.Database37 != "" && !hasState(dir) && hasState(former) {
		dir = former // v0.4.0 read every file as Ice 3.7 does
	}
	if s.Replica != nil || l.InPlace {
		l.setDefault("data", dir)
	}
	inFreezeHome := s.FreezeHome != "" && l.text("data") == filepath.Join(s.FreezeHome, name)
	if line := s.FreezeLeftover; line != nil && inFreezeHome && holdsState(l.text("data")) {
		line.Verdict = iceconfig.Honoured // Mark never lowers a verdict
		line.Mark(iceconfig.Honoured, "in use, because floe's state is in %s; keep this line", l.text("data"))
	}
	if holdsState(l.text("data")) {
		s.Transient.Mark(iceconfig.Unsupported, "%s already holds persistent state, which is served and kept",
			l.text("data"))
		s.Transient = nil
	} else if l.Flags.Changed("join") {
		s.Transient.Mark(iceconfig.Unsupported, "a node that joins a cluster keeps its state on disk")
		s.Transient = nil
	}
	if l.InPlace && s.Transient == nil && !exists(s.Database, "data.mdb") {
		l.planFreeze()
	}
}

// planFreeze handles a service whose database is in the format of Ice 3.6 and older. A new node does not start beside
// one, because its clients would find their topics and subscriptions gone.
func (l *Launch) planFreeze() {
	s := &l.service
	from, dirs := s.Freeze, []string{s.Database}
	if from == nil {
		from = s.From
	} else if from != s.From {
		dirs = append(dirs, s.FreezeHome, from.Value)
	}
	if i := slices.IndexFunc(dirs, iceimport.IsFreezeDatabase); i >= 0 && !holdsState(l.text("data")) {
		from.Mark(iceconfig.Refused, "%s holds a database of Ice 3.6 or older, which floe cannot read: %s, and set "+
			"%s=NEW; to start without it, move its files away", dirs[i], iceimport.FreezeRemedy, s.PathProperty())
	} else {
		s.Freeze.Mark(iceconfig.Unsupported, "a database of Ice 3.6 or older is not imported: %s, and set %s=NEW; "+
			"floe keeps its data in %s", iceimport.FreezeRemedy, s.PathProperty(), l.text("data"))
	}
}

// CreateForService creates a missing data directory for the service's user, if this process runs as root. That user owns
// the file that floe has written beside it, or else the database, or else the parent directory.
func CreateForService(dir string) error {
	if os.Geteuid() != 0 || exists(dir) {
		return nil
	}
	parent := filepath.Dir(filepath.Clean(dir))
	for _, name := range []string{iceimport.SuccessorFile, "data.mdb", "."} {
		info, err := os.Stat(filepath.Join(parent, name))
		if err != nil {
			continue
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		user := info.Sys().(*syscall.Stat_t)
		return errors.Join(os.Lchown(dir, int(user.Uid), int(user.Gid)), logstore.SyncDir(parent))
	}
	return nil
}

// prepareData creates the data directory of a transient service, or the markers of a new node.
func (l *Launch) prepareData() (err error) {
	if l.service.Transient != nil {
		l.temporary, err = os.MkdirTemp("", transientPrefix)
		l.Config.DataDir = l.temporary
		return err
	}
	dir := l.Config.DataDir
	if cluster.HoldsRestored(dir) { // the backup replaces the database as it is now
		if err := iceimport.Forget(dir); err != nil {
			return err
		}
	}
	var missing []string
	for marker, wanted := range map[string]bool{
		replicaMarker: l.service.Replica != nil, anyHostMarker: l.InPlace && !l.olderData,
	} {
		if wanted && !exists(dir, marker) {
			missing = append(missing, marker)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if err := logstore.CheckDir(dir); err != nil {
		return err
	}
	lock, err := logstore.Lock(dir)
	if err != nil {
		return err
	}
	for _, marker := range missing {
		err = errors.Join(err, atomicfile.Write(filepath.Join(dir, marker), nil))
	}
	return errors.Join(err, lock.Release())
}
