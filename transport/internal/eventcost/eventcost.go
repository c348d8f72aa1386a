// Package eventcost reads the cost of an event as IceStorm 3.8 does. topics.ParseCost has the rule of IceStorm 3.7.
package eventcost

import (
	"bytes"
	"strconv"
)

// Strict returns the cost of an event whose context entry "cost" is text. Anything but a 32-bit integer counts as 0.
func Strict(text []byte) int32 {
	n, err := strconv.ParseInt(string(bytes.TrimSpace(text)), 10, 32)
	if err != nil {
		return 0
	}
	return int32(n)
}
