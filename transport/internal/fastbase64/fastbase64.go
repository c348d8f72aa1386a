// Package fastbase64 appends standard base64 as encoding/base64 does, several times faster. The library with the vector
// instructions lacks these two functions.
package fastbase64

import (
	"slices"

	"github.com/segmentio/asm/base64"
)

// AppendEncode appends the text of data.
func AppendEncode(dst, data []byte) []byte {
	start, size := len(dst), base64.StdEncoding.EncodedLen(len(data))
	dst = slices.Grow(dst, size)[:start+size]
	base64.StdEncoding.Encode(dst[start:], data)
	return dst
}

// AppendDecode appends the data of text. After an error, the result is dst.
func AppendDecode(dst, text []byte) ([]byte, error) {
	start, most := len(dst), base64.StdEncoding.DecodedLen(len(text))
	out := slices.Grow(dst, most)[:start+most]
	n, err := base64.StdEncoding.Decode(out[start:], text)
	if err != nil {
		return dst, err
	}
	return out[:start+n], nil
}
