package server

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/native"
)

func TestRecordingLineHasTheFormOfALiveEvent(t *testing.T) {
	text := map[string]string{"tenant": "a\n"}
	binaryKey, binaryValue := map[string]string{"\xff": "a"}, map[string]string{"tenant": "\xff"}
	oldEncoding := []byte{8, 0, 0, 0, 1, 0, 1, 'x'}
	for name, test := range map[string]struct {
		context map[string]string
		encaps  []byte
		want    api.Received
	}{
		"payload":      {text, native.Payload([]byte("hi")), api.Received{Context: text, Data: []byte("hi")}},
		"empty":        {nil, native.Payload(nil), api.Received{}},
		"encoding 1.0": {nil, oldEncoding, api.Received{Data: oldEncoding, Encapsulation: true}},
		"binary key": {binaryKey, native.Payload(nil),
			api.Received{Context: map[string]string{"\ufffd": "a"}, RawContext: proto.NewContext(binaryKey)}},
		"binary value": {binaryValue, native.Payload(nil),
			api.Received{Context: map[string]string{"tenant": "\ufffd"}, RawContext: proto.NewContext(binaryValue)}},
	} {
		var got api.Received
		line := RecordingLine(time.Now(), proto.Event{Context: proto.NewContext(test.context), Encaps: test.encaps})
		if err := json.Unmarshal(line, &got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(test.want, got, cmpopts.EquateEmpty(), cmpopts.IgnoreFields(got, "Mode", "Time")); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
