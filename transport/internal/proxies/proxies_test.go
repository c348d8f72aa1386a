package proxies

import (
	"testing"

	"floe/transport/ice/proto"
)

func TestSameObjectIgnoresOnlyHowItIsCalled(t *testing.T) {
	encode := func(text string) []byte {
		p, err := proto.ParseProxy(text)
		if err != nil {
			t.Fatal(err)
		}
		return proto.AppendProxy(nil, &p, proto.Encoding11)
	}
	for other, want := range map[string]bool{
		"s:tcp -h a -p 1":         true,
		"s -o:tcp -h a -p 1":      true,
		"s:tcp -h a -p 1 -t 5000": true,
		"s:tcp -h a -p 1 -z":      true,
		"s:tcp -h a -p 2":         false,
		"s:tcp -h b -p 1":         false,
		"s:ssl -h a -p 1":         false,
		"s -f x:tcp -h a -p 1":    false,
		"s@adapter":               false,
	} {
		if got := SameObject(encode("s:tcp -h a -p 1"), encode(other)); got != want {
			t.Errorf("%s: %t", other, got)
		}
	}
	if SameObject([]byte{9}, []byte{8}) {
		t.Error("two malformed proxies count as one")
	}
}
