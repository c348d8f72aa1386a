// Package capture reads recorded traffic of the real Ice and RMR libraries. A line of such a file names the side that
// sent it, followed by "> " and hexadecimal digits. Lines that begin with # are comments.
package capture

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
)

// Message is an Ice message or an RMR frame.
type Message struct {
	Side  string // Ice: "C" opened the connection, and "S" accepted it. RMR: "A" is the library, and "B" its peer
	Bytes []byte
}

// FromClient reports whether the side that opened an Ice connection sent the message.
func (m Message) FromClient() bool { return m.Side == "C" }

// Ice reads a file that has one message on each line.
func Ice(t testing.TB, path string) []Message {
	t.Helper()
	return read(t, path, "\n")
}

// RMR reads a file that has one frame in each paragraph.
func RMR(t testing.TB, path string) []Message {
	t.Helper()
	return read(t, path, "\n\n")
}

func read(t testing.TB, path, separator string) (messages []Message) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for part := range strings.SplitSeq(string(text), separator) {
		var m Message
		for line := range strings.Lines(part) {
			side, digits, found := strings.Cut(strings.TrimSpace(line), "> ")
			if !found || strings.HasPrefix(line, "#") {
				continue
			}
			data, err := hex.DecodeString(digits)
			if err != nil {
				t.Fatalf("%s: %v", path, err)
			}
			m.Side = side
			m.Bytes = append(m.Bytes, data...)
		}
		if len(m.Bytes) > 0 {
			messages = append(messages, m)
		}
	}
	return messages
}
