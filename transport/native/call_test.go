package native

import (
	"bytes"
	"errors"
	"maps"
	"testing"
	"unicode/utf8"

	"floe/transport/ice/proto"
)

// FuzzCall compares a call with the event that an Ice subscriber gets for the same message.
func FuzzCall(f *testing.F) {
	for _, header := range []string{
		"",
		"NATS/1.0\r\nFloe-Operation: f\r\nFloe-Encapsulation: true\r\nFloe-Mode: 1\r\nk: v\r\n\r\n",
		"NATS/1.0 503\nFloe-Operation:\nFloe-Operation: g\nFloe-Encapsulation:no\nFloe-Encapsulation: true\n\nk:v\n",
		"NATS/1.0\r\nfloe-operation: f\r\nFloe-Operations: g\r\nFloe-Encapsulation:\ttrue \r\nno colon\r\n\r\n",
	} {
		f.Add([]byte(header), []byte{7, 0, 0, 0, 1, 1, 9})
		f.Add([]byte(header), []byte("text"))
	}

	f.Fuzz(func(t *testing.T, header, payload []byte) {
		m := Msg{Data: append(bytes.Clone(header), payload...), Header: len(header)}
		call := m.Call()
		operation, encaps := call.Event()

		failed := call.AppendJSONHeader(nil, errors.New("two\r\nlines"))
		if fields, _ := firstValues(nil, failed); fieldValue(fields, HeaderError) != "two%0D%0Alines" || !bytes.HasSuffix(failed, []byte("\n\r\n")) {
			t.Fatalf("the header of a failure is %q", failed)
		}
		if !utf8.Valid(header) || len(header) > 0 && header[len(header)-1] != '\n' {
			return // an event repairs such text, and no library sends an incomplete line
		}

		original := new(converter).event(&m)
		defer original.Release()
		want := original.Parts()
		if !bytes.Equal(operation, want.Operation) || !bytes.Equal(encaps, want.Encaps) {
			t.Fatalf("got %q, %x; want %q, %x", operation, encaps, want.Operation, want.Encaps)
		}

		// The subscriber publishes what it has got.
		delivered := Msg{Data: call.AppendJSONHeader(nil, nil)}
		delivered.Header = len(delivered.Data)
		if fields, _ := firstValues(nil, delivered.Data); fieldValue(fields, headerOperation) != string(operation) || fieldValue(fields, headerEncapsulation) != "" {
			t.Fatalf("the header is %q", delivered.Data)
		}
		var again Msg
		call = delivered.Call()
		again.Data, again.Header = call.AppendEncoded(nil, proto.ModeIdempotent, encaps)
		published := new(converter).event(&again)
		defer published.Release()
		got := published.Parts()
		sameContext := maps.Equal(decoded("", published).Context, decoded("", original).Context)
		if !bytes.Equal(got.Operation, operation) || got.Mode != proto.ModeIdempotent || !bytes.Equal(got.Encaps, encaps) || !sameContext {
			t.Fatalf("%q is published as %q", m.Data, again.Data)
		}
	})
}
