package fsm

import "slices"

// maxFileVersions returns how many applied versions of a file are remembered. Only its modification time distinguishes
// an older version from an edit.
func maxFileVersions(clusterVersion uint32) int {
	if clusterVersion < Version6 {
		return 64
	}
	return 4096
}

// File is the history of a configuration file of which each node has a local copy. It lets a node distinguish an edit
// from an outdated copy.
type File struct {
	// Name is the flag that names the file.
	Name string `codec:"n"`
	// Applied lists the checksums of the versions that took effect, oldest first.
	Applied []string `codec:"a,omitempty"`
	// Copies lists the version that each node read last, sorted by node.
	Copies []FileCopy `codec:"c,omitempty"`
}

// FirstRoutesFile names a history in which each node's copy has no checksum, but the flag with which that node names a
// file of first routes. Any node may serve an application, so those without a file must know of it too.
const FirstRoutesFile = "first-routes"

// FileCopy is one node's copy of a [File].
type FileCopy struct {
	Node string `codec:"o"`
	Sum  string `codec:"s"`
	// Modified is the file's modification time in Unix nanoseconds.
	Modified int64 `codec:"t,omitempty"`
}

// File returns the history of a file, which is empty if no node has read it.
func (v *View) File(name string) File {
	if i := slices.IndexFunc(v.Files, func(f File) bool { return f.Name == name }); i >= 0 {
		return v.Files[i]
	}
	return File{Name: name}
}

// filesWith returns v's histories with f in place of its namesake. A history without copies is left out.
func (v *View) filesWith(f File) []File {
	if len(f.Copies) == 0 {
		return slices.DeleteFunc(slices.Clone(v.Files), func(other File) bool { return other.Name == f.Name })
	}
	return put(v.Files, f, func(f File) string { return f.Name })
}

// Copy returns the version that the node read last, and whether it has read the file.
func (f File) Copy(node string) (FileCopy, bool) {
	if i := slices.IndexFunc(f.Copies, func(c FileCopy) bool { return c.Node == node }); i >= 0 {
		return f.Copies[i], true
	}
	return FileCopy{}, false
}

// NoteFile records that a node has read a file, and whether it applied it.
type NoteFile struct {
	Name    string   `codec:"n"`
	Copy    FileCopy `codec:"c"`
	Applied bool     `codec:"a,omitempty"`
}

// Kind implements [Op].
func (NoteFile) Kind() Kind { return KindNoteFile }

func (o NoteFile) apply(d *draft) (Result, error) {
	f := d.File(o.Name)
	f.Copies = slices.DeleteFunc(slices.Clone(f.Copies), func(c FileCopy) bool {
		return !slices.ContainsFunc(d.Servers, func(s Server) bool { return s.ID == c.Node })
	})
	f.Copies = put(f.Copies, o.Copy, func(c FileCopy) string { return c.Node })
	if o.Applied {
		f.Applied = append(without(f.Applied, []string{o.Copy.Sum}), o.Copy.Sum)
		f.Applied = f.Applied[max(0, len(f.Applied)-maxFileVersions(d.Version)):]
	}
	d.Files = d.filesWith(f)
	return Result{}, nil
}
