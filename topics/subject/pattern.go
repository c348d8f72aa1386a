package subject

import (
	"bytes"
	"strings"
)

// Matches reports whether a valid pattern matches a subject.
func Matches(pattern string, name []byte) bool {
	for pattern != ">" {
		want, rest, more := strings.Cut(pattern, ".")
		token := name
		end := bytes.IndexByte(name, '.')
		if end >= 0 {
			token = name[:end]
		}
		if more != (end >= 0) || want != "*" && want != string(token) {
			return false
		}
		if !more {
			return true
		}
		pattern, name = rest, name[end+1:]
	}
	return true
}

// Intersect returns the pattern of the subjects that match both a and b, or false if there are none.
func Intersect(a, b string) (string, bool) {
	var both []byte
	for {
		x, restA, moreA := strings.Cut(a, ".")
		y, restB, moreB := strings.Cut(b, ".")
		switch {
		case x == ">":
			return string(both) + b, true
		case y == ">":
			return string(both) + a, true
		case moreA != moreB, x != y && x != "*" && y != "*":
			return "", false
		case x == "*":
			x = y
		}
		if both = append(both, x...); !moreA {
			return string(both), true
		}
		both, a, b = append(both, '.'), restA, restB
	}
}
