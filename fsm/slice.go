package fsm

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"floe/topics"
	"floe/topics/subject"
)

// Limits of the Slice definitions. They can change only with the cluster version.
const (
	// MaxSliceBytes limits the texts. It also limits the names and interface choices, apart from the texts.
	MaxSliceBytes = 1 << 20
	// MaxSliceFiles limits the files, and MaxSliceInterfaces the interface choices.
	MaxSliceFiles      = 1000
	MaxSliceInterfaces = 1000

	maxSliceName = 255
)

// ErrSlice means that Slice definitions break a limit, or that a file's name is invalid.
const ErrSlice topics.Kind = "invalid Slice definitions"

// Slice holds the Slice definitions by which nodes convert typed events to and from JSON. It is immutable. The state
// machine does not parse it: the node that receives a load does, before it proposes it.
type Slice struct {
	// Files are sorted by name.
	Files []SliceFile `codec:"f"`
	// Interfaces are the choices NAME, TOPIC=NAME and PATTERN=NAME, in the order given.
	Interfaces []string `codec:"i,omitempty"`
}

// SliceFile is one file of the definitions.
type SliceFile struct {
	// Name is a relative path with slashes that ends in .ice.
	Name string `codec:"n"`
	Text string `codec:"t"`
	// Included is set for a file that is read only where another includes it.
	Included bool `codec:"i,omitempty"`
}

// File returns the file of that name, or nil. s may be nil.
func (s *Slice) File(name string) *SliceFile {
	files := s.orEmpty().Files
	i, found := slices.BinarySearchFunc(files, name, func(f SliceFile, name string) int { return strings.Compare(f.Name, name) })
	if !found {
		return nil
	}
	return &files[i]
}

func (s *Slice) orEmpty() Slice {
	if s == nil {
		return Slice{}
	}
	return *s
}

// Equal reports whether two sets of definitions have the same files and choices. Either may be nil.
func (s *Slice) Equal(other *Slice) bool {
	a, b := s.orEmpty(), other.orEmpty()
	return s == other || slices.Equal(a.Files, b.Files) && slices.Equal(a.Interfaces, b.Interfaces)
}

// Size returns the bytes that [MaxSliceBytes] limits: those of the texts, unless the names and choices have more.
func (s *Slice) Size() int {
	texts, names := s.sizes()
	return max(texts, names)
}

// sizes returns the bytes of the texts, and those of the names and interface choices.
func (s *Slice) sizes() (texts, names int) {
	for _, f := range s.orEmpty().Files {
		texts += len(f.Text)
		names += len(f.Name)
	}
	for _, choice := range s.orEmpty().Interfaces {
		names += len(choice)
	}
	return texts, names
}

// Op returns the op that makes s the cluster's definitions. For nil, it removes them.
func (s *Slice) Op() Op {
	if s == nil {
		return DropSlice{}
	}
	return SetSlice(*s)
}

func (s *Slice) digest() topics.Digest {
	if s == nil {
		return topics.Digest{}
	}
	return topics.Hash("slice", func(w *topics.RecordWriter) {
		w.Uint(uint64(len(s.Files)))
		for _, f := range s.Files {
			w.Text(f.Name)
			w.Text(f.Text)
			w.Uint(uint64(count(f.Included)))
		}
		for _, choice := range s.Interfaces {
			w.Text(choice)
		}
	})
}

// SetSlice replaces the Slice definitions. The result's Count is 0 if they are the same as before, and 1 otherwise. It is
// refused while a topic has a reserved name.
type SetSlice Slice

// DropSlice removes the Slice definitions. The result's Count is 0 if there were none, and 1 otherwise.
type DropSlice struct{}

// Kind implements [Op].
func (SetSlice) Kind() Kind { return KindSetSlice }

// Kind implements [Op].
func (DropSlice) Kind() Kind { return KindDropSlice }

// version returns Version13 for definitions that are valid only from then on. Before it, the texts share their limit with the
// names and choices.
func (o SetSlice) version() uint32 {
	texts, names := (*Slice)(&o).sizes()
	return versionIf(texts+names > MaxSliceBytes && max(texts, names) <= MaxSliceBytes, Version13)
}

// Checked returns the definitions as the state would hold them, or a *[Refusal] of kind [ErrSlice].
func (o SetSlice) Checked() (*Slice, error) {
	byName := func(a, b SliceFile) int { return strings.Compare(a.Name, b.Name) }
	s := &Slice{Files: slices.SortedFunc(slices.Values(o.Files), byName)}
	if len(o.Interfaces) > 0 {
		s.Interfaces = slices.Clone(o.Interfaces)
	}

	const fewer = "load only the files that define the topics' interfaces"
	switch {
	case !slices.ContainsFunc(s.Files, func(f SliceFile) bool { return !f.Included }):
		return nil, refusef(ErrSlice, "there is no file to read; to remove the definitions, run floe slice remove")
	case len(s.Files) > MaxSliceFiles:
		return nil, refusef(ErrSlice, "%d files are over the limit of %d; %s", len(s.Files), MaxSliceFiles, fewer)
	case s.Size() > MaxSliceBytes:
		return nil, refusef(ErrSlice, "%d bytes are over the limit of %d; %s", s.Size(), MaxSliceBytes, fewer)
	case len(s.Interfaces) > MaxSliceInterfaces:
		return nil, refusef(ErrSlice, "%d interface choices are over the limit of %d; use patterns", len(s.Interfaces), MaxSliceInterfaces)
	}

	for _, choice := range s.Interfaces {
		if !isPlainText(choice) {
			return nil, refusef(ErrSlice, "the interface choice %.300q is not one line of UTF-8", choice)
		}
	}
	var names SliceNames
	for _, f := range s.Files {
		if err := names.Add(f.Name); err != nil {
			return nil, refusef(ErrSlice, "%v", err)
		}
		if !utf8.ValidString(f.Text) {
			return nil, refusef(ErrSlice, "%s is not UTF-8", f.Name)
		}
	}
	return s, nil
}

func isPlainText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// SliceNames is a set of file names that an export can write below one directory, also on a file system that ignores the
// case of ASCII letters. The zero value is empty.
type SliceNames struct {
	taken map[string]bool
}

// Add adds a name, unless it is invalid or taken.
func (n *SliceNames) Add(name string) error {
	if !validSliceName(name) {
		return fmt.Errorf("the file name %.300q is not a relative path of at most %d bytes such as Demo/Weather.ice", name, maxSliceName)
	}

	key := strings.Map(lowerASCII, name)
	if n.taken[key] {
		return fmt.Errorf("two files have the name %s", name)
	}
	if n.taken == nil {
		n.taken = map[string]bool{}
	}
	n.taken[key] = true
	return nil
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r - 'A' + 'a'
	}
	return r
}

// validSliceName accepts only files that a listing of a directory finds again: none is hidden, and each ends in .ice. No
// directory does, so a file cannot have the name of one. An #include can spell every valid name.
func validSliceName(name string) bool {
	if len(name) > maxSliceName || !isPlainText(name) || strings.ContainsAny(name, `\"`) {
		return false
	}

	parts := strings.Split(strings.Map(lowerASCII, name), "/")
	for i, part := range parts {
		isFile := i == len(parts)-1
		if part == "" || part[0] == '.' || strings.HasSuffix(part, ".ice") != isFile {
			return false
		}
	}
	return true
}

func (o SetSlice) apply(d *draft) (Result, error) {
	next, err := o.Checked()
	if err != nil {
		return Result{}, err
	}
	if next.Equal(d.Slice) {
		return Result{}, nil
	}

	for t := range d.Graph.After(subject.JSONPrefix) {
		if !strings.HasPrefix(t.Name, subject.JSONPrefix) {
			break
		}
		if subject.Reserved(t.Name) {
			return Result{}, &Refusal{Kind: ErrReserved, Name: t.Name, Detail: "with Slice definitions, its subject would stand for " +
				"the JSON of another topic; move its clients to a topic of another name, remove it with floe destroy, and load again"}
		}
	}

	d.Slice = next
	return Result{Count: 1}, nil
}

func (DropSlice) apply(d *draft) (Result, error) {
	removed := d.Slice != nil
	d.Slice = nil
	return Result{Count: count(removed)}, nil
}

// CheckNotReserved refuses a new topic whose subject would be taken for the JSON of another. Older logs replay as they did.
func (v *View) CheckNotReserved(name string) error {
	if v.Version < Version12 || !subject.Reserved(name) || v.Graph.ID(name) != 0 {
		return nil
	}
	return &Refusal{Kind: ErrReserved, Name: name,
		Detail: "the prefix " + subject.JSONPrefix + " selects the JSON of a topic; choose a name without it"}
}
