// Package owner keeps a data directory usable for the user that its node runs as, also after root has worked in it.
package owner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/datadir"
)

// identityFile is rewritten by a running node, so it belongs to the user that the node runs as.
const identityFile = datadir.Identity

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

// Of returns the owner of a data directory: that of its identity, unless that is missing or root's.
func Of(dir string) Owner {
	for _, path := range []string{filepath.Join(dir, identityFile), dir} {
		if file := stat(path); file != nil && file.Uid != 0 {
			return Owner{dir, file.Uid, file.Gid}
		}
	}
	return Owner{dir: dir}
}

// Restore gives the owner the files that root has in the directory, if this process runs as root.
func (o Owner) Restore() error { return o.restore(o.dir, ".") }

// RestoreOutside is like Restore for another directory of the node, and includes that directory itself.
func (o Owner) RestoreOutside(dir string) error {
	return o.restore(filepath.Dir(dir), filepath.Base(dir))
}

func (o Owner) restore(dir, top string) error {
	if os.Geteuid() != 0 || o.uid == 0 {
		return nil
	}
	err := giveTo(dir, top, int(o.uid), int(o.gid))
	if err != nil && !errors.Is(err, syscall.EPERM) { // in a container, root may lack the capability
		return fmt.Errorf("give the files in %s back to the user %s: %w", filepath.Join(dir, top), userName(o.uid), err)
	}
	return nil
}

// giveTo changes the owner of the tree top in dir. It follows no link out of dir, because the user can write there.
func giveTo(dir, top string, uid, gid int) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if info, err := root.Lstat(top); err != nil || !info.IsDir() {
		return err
	}
	return fs.WalkDir(root.FS(), top, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if name == "lost+found" {
			return fs.SkipDir
		}
		info, err := root.Lstat(name)
		if errors.Is(err, fs.ErrNotExist) { // the spool deletes files in the background
			return nil
		}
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
		"or run chown -R %s %s", err, path, userName(file.Uid), userName(self),
		shellescape.Quote(userName(self)), shellescape.Quote(dir))
}
