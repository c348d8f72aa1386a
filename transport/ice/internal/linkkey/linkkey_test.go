package linkkey

import (
	"encoding/binary"
	"math"
	"testing"

	"floe/transport/ice/proto"
)

func encapsulate(result []byte) []byte {
	encaps, at := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(append(encaps, result...), at)
}

func TestOfferStatesItsLimitUpToTheLargestInt32(t *testing.T) {
	for limit, want := range map[int]int{1: 1, 1 << 20: 1 << 20, math.MaxInt: math.MaxInt32} {
		if got := ParseOffer(encapsulate(AppendOffer(nil, limit))); got != want {
			t.Errorf("an offer of %d is read as %d, want %d", limit, got, want)
		}
	}
}

// FuzzParseOffer parses its input as an encapsulation, and as the result in a valid encapsulation.
func FuzzParseOffer(f *testing.F) {
	offer := AppendOffer(nil, 1<<20)
	for _, seed := range [][]byte{nil, offer, offer[:3], {255, 255, 255, 255}, encapsulate(offer), encapsulate(offer)[:9]} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got := ParseOffer(data)
		if got < 0 {
			t.Errorf("limit = %d", got)
		}
		if _, err := proto.OpenEncapsulation(data); err != nil && got != 0 {
			t.Errorf("limit = %d despite the error %v", got, err)
		}
		want := 0
		if len(data) >= 4 && data[3] < 0x80 { // later versions may append fields
			want = int(binary.LittleEndian.Uint32(data))
		}
		if got := ParseOffer(encapsulate(data)); got != want {
			t.Errorf("limit in the result % x = %d, want %d", data, got, want)
		}
	})
}
