package recovery

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"floe/cluster/datadir"
	"floe/cluster/internal/owner"
)

// CheckMovable returns an error if [Restore] cannot set the state files of dir aside. It refuses mount points and
// symbolic links, because their content would stay where it is, and the node would no longer use that disk.
func CheckMovable(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	dir, err = filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	mounts := mountPoints()
	check := func(path string, entry fs.DirEntry, err error) error {
		const remedy = "for the restore, and move the old files off that disk before the node uses it again"
		switch {
		case err != nil:
			return err
		case slices.Contains(mounts, path):
			return fmt.Errorf("%s is a mount point and cannot be set aside: unmount it %s", path, remedy)
		case entry.Type() == fs.ModeSymlink:
			return fmt.Errorf("%s is a symbolic link and cannot be set aside: remove the link %s", path, remedy)
		}
		return checkAccess(path, entry)
	}
	for _, name := range StateFiles(dir) {
		if err := filepath.WalkDir(filepath.Join(dir, name), check); err != nil {
			return owner.Explain(dir, err)
		}
	}
	return nil
}

// checkAccess requires that a directory can be written, as moving it does. A file must be readable, or an intact state
// would count as damaged and lose its tokens.
func checkAccess(path string, entry fs.DirEntry) error {
	const read, readWriteSearch = 0o4, 0o7
	mode := uint32(read)
	if entry.IsDir() {
		mode = readWriteSearch
	}
	if err := syscall.Access(path, mode); err != nil {
		return &fs.PathError{Op: "access", Path: path, Err: err}
	}
	return nil
}

// mountPoints lists the mount points on Linux, including bind mounts, which a device number does not show. Elsewhere it
// returns none, and a restore fails at the rename and is undone.
func mountPoints() (paths []string) {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	table, _ := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		if fields := strings.Split(line, " "); len(fields) > 1 {
			paths = append(paths, unescape.Replace(fields[1]))
		}
	}
	return paths
}

// renames records the files that were moved, so that a failure can put them back.
type renames []rename

type rename struct{ from, to string }

// move calls [datadir.Move], and records what has moved.
func (r *renames) move(from, to string, names ...string) error {
	moved, err := datadir.Move(from, to, names...)
	for _, name := range moved {
		*r = append(*r, rename{filepath.Join(from, name), filepath.Join(to, name)})
	}
	return err
}

func (r *renames) undo() error {
	for _, done := range slices.Backward(*r) {
		if err := os.Rename(done.to, done.from); err != nil {
			return err
		}
	}
	return nil
}
