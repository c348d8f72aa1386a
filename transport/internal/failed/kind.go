package failed

import "strings"

// Kind describes the events of a file. It is part of the file's name, and so outlasts a restart and a hand-over. The zero
// value stands for events that a subscriber kept failing on.
type Kind struct{ Link, TooLarge bool }

const linkMark, tooLargeMark = "+link", "+too-large"

// Mark adds the kind to a result of [Dir.Path].
func (k Kind) Mark(path string) string {
	path = strings.TrimSuffix(path, ".jsonl")
	if k.Link {
		path += linkMark
	}
	if k.TooLarge {
		path += tooLargeMark
	}
	return path + ".jsonl"
}

// Kind returns the kind that the file's name has.
func (f File) Kind() Kind {
	rest, tooLarge := strings.CutSuffix(strings.TrimSuffix(f.Path, ".jsonl"), tooLargeMark)
	return Kind{Link: strings.HasSuffix(rest, linkMark), TooLarge: tooLarge}
}
