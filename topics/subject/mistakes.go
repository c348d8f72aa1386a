package subject

import "strings"

// WildcardRule explains why a pattern for which [HasFalseWildcard] is true matches less than its author may expect.
const WildcardRule = "* and > are wildcards only as a whole part between dots"

// HasFalseWildcard reports whether a pattern has a * or > that only stands for itself, as in robot/*.
func HasFalseWildcard(pattern string) bool {
	for token := range strings.SplitSeq(pattern, ".") {
		if len(token) > 1 && strings.ContainsAny(token, "*>") {
			return true
		}
	}
	return false
}

// FalseWildcardWarning returns the warning about a pattern that has a false wildcard, or "" for any other.
func FalseWildcardWarning(pattern string) string {
	if !HasFalseWildcard(pattern) {
		return ""
	}
	return "the pattern " + pattern + ": " + WildcardRule
}
