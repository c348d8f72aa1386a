package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"floe/fsm"
)

// missingSpoolShown is how long the status reports a missing spool, like other losses.
const missingSpoolShown = 10 * time.Minute

// missingSpool is a directory under --spool-dir that the node has used, and that was gone at its start. The zero value means
// that none was.
type missingSpool struct {
	dir   string
	found time.Time
}

// findMissingSpool must precede the creation of dir.
func findMissingSpool(data, dir string) missingSpool {
	used, _ := os.ReadFile(filepath.Join(data, spoolsFile)) // findFormerSpools reports both errors
	absolute, _ := filepath.Abs(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || !slices.Contains(strings.Split(string(used), "\n"), absolute) {
		return missingSpool{}
	}
	return missingSpool{dir, time.Now()}
}

// problems is empty without durable topics. The spool may then be on a disk that each reboot empties.
func (m missingSpool) problems(policies []fsm.Policy) []string {
	if time.Since(m.found) >= missingSpoolShown || !slices.ContainsFunc(policies, func(p fsm.Policy) bool { return p.Durable }) {
		return nil
	}
	return []string{fmt.Sprintf("the spool %s was missing at this node's start, so any durable events in it are not delivered; "+
		"if its disk is not mounted, drain and stop the node, mount the disk and start the node", m.dir)}
}
