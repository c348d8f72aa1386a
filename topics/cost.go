package topics

import "math"

// ParseCost returns the cost of an event whose context entry "cost" is text. It never fails, and matches C's atoi on
// 64-bit Linux, which IceStorm uses: it skips leading white space, accepts one sign, reads digits up to the first other
// character, saturates at the limits of int64, and returns the low 32 bits. Text without digits is 0.
func ParseCost(text []byte) int32 {
	for len(text) > 0 && isSpace(text[0]) {
		text = text[1:]
	}
	negative := false
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		negative = text[0] == '-'
		text = text[1:]
	}
	return int32(saturatingInt(text, negative))
}

// isSpace is C's isspace in the C locale.
func isSpace(c byte) bool {
	return c == ' ' || (c >= '\t' && c <= '\r')
}

// saturatingInt parses leading digits. It accumulates a negative value, because int64 has one more negative value than
// positive ones.
func saturatingInt(digits []byte, negative bool) int64 {
	value := int64(0)
	for _, c := range digits {
		if c < '0' || c > '9' {
			break
		}
		d := int64(c - '0')
		if value < (math.MinInt64+d)/10 {
			value = math.MinInt64
			break
		}
		value = value*10 - d
	}
	if negative {
		return value
	}
	if value == math.MinInt64 {
		return math.MaxInt64
	}
	return -value
}
