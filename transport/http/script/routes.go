package script

import "strings"

// IsRouteFile reports whether text is an RMR route file rather than a script, judging by its first record.
func IsRouteFile(text string) bool {
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		word, _, _ := strings.Cut(line, "|")
		word = strings.TrimSpace(word)
		return word == "newrt" || word == "updatert" || word == "meid_map"
	}
	return false
}
