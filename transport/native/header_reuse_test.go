package native

import (
	"bytes"
	"strings"
	"testing"

	"floe/transport/ice/proto"
)

func TestEventDoesNotDependOnThePreviousMessage(t *testing.T) {
	var messages []Msg
	for _, lines := range []string{
		"", "cost: 3\r\n", "cost: 4\r\n", "Floe-Operation: f\r\nFloe-Mode: 2\r\nFloe-Encapsulation: true\r\n",
		"k: " + strings.Repeat("v", keptBuffer) + "\r\n",
	} {
		block := ""
		if lines != "" {
			block = headerVersion + lines + "\r\n"
		}
		for _, payload := range []string{"\x07\x00\x00\x00\x01\x01\x09", "text"} {
			messages = append(messages, Msg{Data: []byte(block + payload), Header: len(block)})
		}
	}

	var c converter
	for _, previous := range messages {
		for _, m := range messages {
			c.event(&previous).Release()
			got, want := c.event(&m), new(converter).event(&m)
			if !bytes.Equal(got.Tail, want.Tail) || got.Cost != want.Cost {
				t.Errorf("%.80q after %.80q: got %.80q with cost %d", m.Data, previous.Data, got.Tail, got.Cost)
			}
			if kept := cap(c.last.block); kept > keptBuffer {
				t.Fatalf("the converter keeps a block of %d bytes", kept)
			}
		}
	}
}

func TestHeadIsReusableUnlessANameIsRepeated(t *testing.T) {
	for lines, want := range map[string]bool{"a: 1\r\nb: 1\r\n": true, "a: 1\r\na: 2\r\n": false} {
		var head eventHead
		head.read(nil, []byte(headerVersion+lines+"\r\n"))
		if head.reusable != want {
			t.Errorf("%q: reusable is %v", lines, head.reusable)
		}
	}
}

func TestContextCannotPoseAsAFailure(t *testing.T) {
	lines := string(appendContext(nil, proto.NewContext(map[string]string{HeaderError: "x"})))
	if lines != "%46loe-Error: x\r\n" {
		t.Errorf("got %q", lines)
	}
	if context := contextOf([]byte(headerVersion + lines + "\r\n")); context[HeaderError] != "x" {
		t.Errorf("a follower gets %q", context)
	}
}
