// Package eventcost reads the cost of an event as IceStorm 3.8 does. topics.ParseCost has the rule of IceStorm 3.7.
package eventcost

import (
	"bytes"
	"strconv"
)

// Strict returns the cost of an event whose context entry "cost" is text. Anything but a 32-bit integer counts as 0.
func Strict(text []byte) int32 {
	n, err := parse(text)
	if err != nil {
		return 0
	}
	return int32(n)
}

// IsInteger reports whether text is a 32-bit integer, and so means the same to every IceStorm.
func IsInteger(text []byte) bool {
	if len(text) == 1 { // the usual case
		return '0' <= text[0] && text[0] <= '9'
	}
	_, err := parse(text)
	return err == nil
}

func parse(text []byte) (int64, error) {
	return strconv.ParseInt(string(bytes.TrimSpace(text)), 10, 32)
}
