package fsm

import (
	"slices"
	"strings"
)

// SliceChange records how the Slice definitions changed. It holds only the earlier text of the files that differ, so a
// first load, or an edit of one file among many, costs the history little.
type SliceChange struct {
	// Added names the new files. Changed and Removed have the others as they were; without their texts if the change is cut.
	Added   []string    `codec:"a,omitempty"`
	Changed []SliceFile `codec:"c,omitempty"`
	Removed []SliceFile `codec:"r,omitempty"`
	// WasInterfaces and Interfaces are the choices before and after. Both are empty if the choices stayed.
	WasInterfaces []string `codec:"w,omitempty"`
	Interfaces    []string `codec:"i,omitempty"`
}

// ChangeTo returns how next differs from s, or nil if it does not. Either may be nil.
func (s *Slice) ChangeTo(next *Slice) *SliceChange {
	if s.Equal(next) {
		return nil
	}

	c := new(SliceChange)
	was, is := s.orEmpty(), next.orEmpty()
	for _, f := range is.Files {
		if s.File(f.Name) == nil {
			c.Added = append(c.Added, f.Name)
		}
	}
	for _, f := range was.Files {
		if now := next.File(f.Name); now == nil {
			c.Removed = append(c.Removed, f)
		} else if *now != f {
			c.Changed = append(c.Changed, f)
		}
	}
	if !slices.Equal(was.Interfaces, is.Interfaces) {
		c.WasInterfaces = was.Interfaces
		c.Interfaces = is.Interfaces
	}
	return c
}

// undo returns the definitions from before the change, given those after it. Either may be nil.
func (c *SliceChange) undo(after *Slice) *Slice {
	earlier := map[string]SliceFile{}
	for _, f := range slices.Concat(after.orEmpty().Files, c.Changed, c.Removed) {
		earlier[f.Name] = f
	}
	for _, name := range c.Added {
		delete(earlier, name)
	}
	if len(earlier) == 0 {
		return nil
	}

	before := &Slice{Interfaces: after.orEmpty().Interfaces}
	if !slices.Equal(c.WasInterfaces, c.Interfaces) {
		before.Interfaces = c.WasInterfaces
	}
	for _, f := range earlier {
		before.Files = append(before.Files, f)
	}
	slices.SortFunc(before.Files, func(a, b SliceFile) int { return strings.Compare(a.Name, b.Name) })
	return before
}

// size estimates the size of the change in bytes. c may be nil.
func (c *SliceChange) size() int {
	if c == nil {
		return 0
	}

	n := 120
	for _, text := range slices.Concat(c.Added, c.WasInterfaces, c.Interfaces) {
		n += 16 + len(text)
	}
	for _, f := range slices.Concat(c.Changed, c.Removed) {
		n += 40 + len(f.Name) + len(f.Text)
	}
	return n
}

// slice records the change of the Slice definitions. If the earlier texts do not fit, the change is cut and keeps only the
// names of the files.
func (e *effect) slice(op Op) {
	c := e.before.Slice.ChangeTo(e.after.Slice)
	if c == nil || op.Kind() == KindCommitRestore {
		return
	}

	if !e.reserve(c.size()) {
		for _, files := range [][]SliceFile{c.Changed, c.Removed} {
			for i := range files {
				files[i].Text = ""
			}
		}
		if c.size() > e.budget {
			c = new(SliceChange)
		}
	}
	e.change.Slice = c
}
