package native

import (
	"fmt"
	"testing"
)

// Each message has other headers than the last, as the values of many keys have.
func BenchmarkEventOfChangingHeaders(b *testing.B) {
	var messages []Msg
	for key := range 1000 {
		header := fmt.Sprintf("NATS/1.0\r\nFloe-Operation: pose\r\nfloe.key: robot%d\r\n\r\n", key)
		messages = append(messages, Msg{Data: fmt.Appendf(nil, "%s%0100d", header, key), Header: len(header)})
	}

	var c converter
	for i := 0; b.Loop(); i++ {
		c.event(&messages[i%len(messages)]).Release()
	}
}
