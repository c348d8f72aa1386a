package fastbase64

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"
)

func FuzzResultsAreThoseOfTheStandardLibrary(f *testing.F) {
	long := strings.Repeat("QUJD+/09", 20)
	for _, text := range []string{"", "QQ==", "QQ", "Q", "QUI=QUI=", "QU\r\nJD", "-_-_", "\xff\xfe"} {
		f.Add([]byte(text))
		f.Add([]byte(long + text))
		f.Add([]byte(long + text + long))
	}

	f.Fuzz(func(t *testing.T, in []byte) {
		if got, want := AppendEncode([]byte("kept"), in), base64.StdEncoding.AppendEncode([]byte("kept"), in); !bytes.Equal(got, want) {
			t.Errorf("encoded as %q, want %q", got, want)
		}

		got, err := AppendDecode([]byte("kept"), in)
		data, wantErr := base64.StdEncoding.DecodeString(string(in))
		if wantErr != nil {
			data = nil
		}
		if want := "kept" + string(data); string(got) != want || (err == nil) != (wantErr == nil) {
			t.Errorf("decoded as %q, %v; want %q, %v", got, err, want, wantErr)
		}
	})
}
