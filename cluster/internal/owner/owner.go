// Package owner keeps a data directory usable for the user that its node runs as, also after root has worked in it.
package owner

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// identityFile is rewritten by a running node, so it belongs to the user that the node runs as.
const identityFile = "identity.json"

func stat(path string) *syscall.Stat_t {
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	return info.Sys().(*syscall.Stat_t)
}

func userName(uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// Owner is the user and the group that a data directory belongs to.
type Owner struct {
	dir      string
	uid, gid uint32
}

// Of returns the present owner of a data directory.
func Of(dir string) Owner {
	file := cmp.Or(stat(filepath.Join(dir, identityFile)), stat(dir), new(syscall.Stat_t))
	return Owner{dir, file.Uid, file.Gid}
}

// Restore gives the owner the files that root has in the directory, if this process runs as root.
func (o Owner) Restore() error {
	if os.Geteuid() != 0 || o.uid == 0 {
		return nil
	}
	if err := giveTo(o.dir, int(o.uid), int(o.gid)); err != nil {
		return fmt.Errorf("give the files in %s back to the user %s: %w", o.dir, userName(o.uid), err)
	}
	return nil
}

// giveTo follows no link out of dir, because the user can write there.
func giveTo(dir string, uid, gid int) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if name == "lost+found" {
			return fs.SkipDir
		}
		info, err := root.Lstat(name)
		if err != nil {
			return err
		}
		file := info.Sys().(*syscall.Stat_t)
		hardLink := !info.IsDir() && file.Nlink > 1
		if file.Uid != 0 || hardLink {
			return nil
		}
		return root.Lchown(name, uid, gid)
	})
}

// CheckStart refuses to run another user's node as root. After a crash, that user could not open the new files.
func CheckStart(dir string) error {
	owner := stat(filepath.Join(dir, identityFile))
	if os.Geteuid() != 0 || owner == nil || owner.Uid == 0 {
		return nil
	}
	return fmt.Errorf("data directory %s belongs to the user %s, who could not open the files that root writes; nothing was "+
		"changed. Start floe as that user, or give root the directory: chown -R root %[1]q", dir, userName(owner.Uid))
}

// Explain adds the owner and the remedy to the error for a file in dir that belongs to another user.
func Explain(dir string, err error) error {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(err, fs.ErrPermission) {
		return err
	}
	path, self := failed.Path, uint32(os.Geteuid())
	for stat(path) == nil && path != filepath.Dir(path) { // the directory may be the obstacle
		path = filepath.Dir(path)
	}
	file := stat(path)
	if file == nil || file.Uid == self {
		return err
	}
	return fmt.Errorf("%w: %s belongs to the user %s, and floe runs as %s. Keep the directory: run floe as its owner, "+
		"or run chown -R %[4]s %q", err, path, userName(file.Uid), userName(self), dir)
}
