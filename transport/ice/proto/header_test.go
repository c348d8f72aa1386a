package proto

import (
	"encoding/hex"
	"errors"
	"runtime"
	"strings"
	"testing"

	"floe/scripts/floetest/capture"
)

func TestParseHeader(t *testing.T) {
	const limit = 1000
	tests := []struct {
		name, bytes string
		reason      string // "" for none
	}{
		{"request", "IceP\x01\x00\x01\x00\x00\x00\x0f\x00\x00\x00", ""},
		{"at the limit", "IceP\x01\x00\x01\x00\x00\x00\xe8\x03\x00\x00", ""},
		{"unknown compression", "IceP\x01\x00\x01\x00\x02\xff\x0f\x00\x00\x00", ""},
		{"over the limit", "IceP\x01\x00\x01\x00\x00\x00\xe9\x03\x00\x00", "size 1001"},
		{"negative size", "IceP\x01\x00\x01\x00\x00\x00\xff\xff\xff\xff", "size -1"},
		{"size 13", "IceP\x01\x00\x01\x00\x00\x00\x0d\x00\x00\x00", "size 13"},
		{"type 5", "IceP\x01\x00\x01\x00\x05\x00\x0e\x00\x00\x00", "type 5"},
		{"protocol 1.1", "IceP\x01\x01\x01\x00\x00\x00\x0e\x00\x00\x00", "protocol version 1.1"},
		{"encoding 1.1", "IceP\x01\x00\x01\x01\x00\x00\x0e\x00\x00\x00", "encoding version 1.1"},
		{"encoding 0.0", "IceP\x01\x00\x00\x00\x00\x00\x0e\x00\x00\x00", "encoding version 0.0"},
		{"http", "GET / HTTP/1.1\r\n", "not an Ice message"},
		{"short", "IceP\x01\x00\x01\x00\x00\x00\x0e\x00\x00", "header of 13"},
		{"nothing", "", "header of 0"},
	}
	for _, tt := range tests {
		h, err := ParseHeader([]byte(tt.bytes), limit)
		if tt.reason == "" {
			if err != nil || h.Type != MessageType(tt.bytes[8]) || h.Compression != tt.bytes[9] {
				t.Errorf("%s: ParseHeader = %+v, %v, want the type and compression of the input", tt.name, h, err)
			}
			continue
		}
		if !errors.Is(err, ErrProtocol) || !strings.Contains(err.Error(), tt.reason) {
			t.Errorf("%s: %v, want a protocol error with %q", tt.name, err, tt.reason)
		}
		if got := errors.Is(err, ErrTooLarge); got != (tt.name == "over the limit") {
			t.Errorf("%s: errors.Is(err, ErrTooLarge) = %v", tt.name, got)
		}
	}
}

func TestPatchSizeCountsExtraBytes(t *testing.T) {
	b := AppendHeader([]byte("before"), Header{Type: MessageReply})
	h, err := ParseHeader(PatchSize(append(b, 1, 2), 6, 100)[6:], DefaultMaxSize)
	if err != nil || h.Size != HeaderSize+102 {
		t.Errorf("%+v, %v, want size %d", h, err, HeaderSize+102)
	}
}

func TestMessageTypeAndStatusStrings(t *testing.T) {
	if got := MessageBatchRequest.String() + " " + MessageType(9).String(); got != "BatchRequest MessageType(9)" {
		t.Error(got)
	}
	if got := StatusFacetNotExist.String() + " " + Status(8).String(); got != "FacetNotExist Status(8)" {
		t.Error(got)
	}
}

// bombHex is 45,000,000 zero bytes, compressed with bzip2 -9.
const bombHex = "425a6839314159265359c901b6c80158ab4020c00010000008200030cc0529a65248526c5492149e2ee48a70a12192036d90"

func compressed(size int32, stream []byte) []byte {
	return append(AppendInt32(nil, size), stream...)
}

func TestDecompress(t *testing.T) {
	body := capture.Ice(t, "testdata/compressed-reply.txt")[2].Bytes[HeaderSize:]
	plain, err := Decompress(body, DefaultMaxSize)
	if err != nil {
		t.Fatal(err)
	}
	var r Reply
	if err := ParseReply(plain, &r); err != nil || r.Status != StatusOK {
		t.Errorf("decompressed reply = %+v, %v, want StatusOK", r, err)
	}
	size, stream := int32(len(plain)+HeaderSize), body[4:]
	tests := []struct {
		name, reason string
		body         []byte
		max          int
	}{
		{"announces one byte less", "announced", compressed(size-1, stream), DefaultMaxSize},
		{"announces one byte more", "announced", compressed(size+1, stream), DefaultMaxSize},
		{"announces a header only", "uncompressed size 14", compressed(HeaderSize, stream), DefaultMaxSize},
		{"announces a negative size", "uncompressed size -5", compressed(-5, stream), DefaultMaxSize},
		{"over the limit", "limit", body, int(size) - 1},
		{"cut", "bzip2", body[:len(body)-5], DefaultMaxSize},
		{"without stream", "bzip2", body[:4], DefaultMaxSize},
		{"too short", "body of 3", body[:3], DefaultMaxSize},
	}
	for _, tt := range tests {
		_, err := Decompress(tt.body, tt.max)
		if !errors.Is(err, ErrProtocol) || !strings.Contains(err.Error(), tt.reason) {
			t.Errorf("%s: %v, want a protocol error with %q", tt.name, err, tt.reason)
		}
		if got := errors.Is(err, ErrTooLarge); got != (tt.name == "over the limit") {
			t.Errorf("%s: errors.Is(err, ErrTooLarge) = %v", tt.name, got)
		}
	}
	if _, err := Decompress(body, int(size)); err != nil {
		t.Errorf("at the limit: %v", err)
	}
}

func TestDecompressStopsBombs(t *testing.T) {
	bomb, err := hex.DecodeString(bombHex)
	if err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = Decompress(compressed(DefaultMaxSize, bomb), DefaultMaxSize)
	runtime.ReadMemStats(&after)
	if !errors.Is(err, ErrProtocol) {
		t.Errorf("%v, want a protocol error", err)
	}
	if got := after.TotalAlloc - before.TotalAlloc; got > 20<<20 {
		t.Errorf("took %d bytes for a limit of %d", got, DefaultMaxSize)
	}
}
