package textfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

var normalized = map[string]string{
	"":                                  "",
	"\ufeffa\nb":                        "a\nb",
	"a\r\n\r\nb\r\n":                    "a\n\nb\n",
	"a\r\rb\r":                          "a\n\nb\n",
	"# 19\" rack, S\xfcd\ra\r":          "# 19\" rack, S\xfcd\na\n",
	"\xff\xfea\x00\r\x00\n\x00\xfc\x00": "a\nü",
	"\xfe\xff\x00a\x00\n":               "a\n",
	"a\nb\r\nc\rd":                      "a\nb\nc\nd",
	"\ufeffS\xfcd":                      "S\xfcd",
	"\xff\xfe":                          "",
	"\xef":                              "\xef",
}

func TestNormalizeConvertsEncodingAndLineEndings(t *testing.T) {
	for text, want := range normalized {
		if got := Normalize(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestReaderYieldsAShortFirstLineAtOnce(t *testing.T) {
	for _, line := range []string{"a\n", "a\r"} {
		rest := strings.NewReader("later")
		buffer := make([]byte, 8)
		n, err := NewReader(io.MultiReader(strings.NewReader(line), rest)).Read(buffer)
		if err != nil || string(buffer[:n]) != "a\n" {
			t.Errorf("%q: got %q, %v", line, buffer[:n], err)
		}
	}
}

func TestReadLimitsADeviceButNoRegularFile(t *testing.T) {
	const limit = 4
	if got, err := read("/dev/zero", limit); err == nil || !strings.Contains(err.Error(), "/dev/zero: no end") {
		t.Errorf("a device: got %q, %v, want an error", got, err)
	}
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("over the limit\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := read(path, limit); err != nil || string(got) != "over the limit\r\n" {
		t.Errorf("a file: got %q, %v", got, err)
	}
	if got, err := Read(path); err != nil || string(got) != "over the limit\n" {
		t.Errorf("a text file: got %q, %v", got, err)
	}
}

func FuzzReadSizeDoesNotMatter(f *testing.F) {
	for text := range normalized {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := io.ReadAll(iotest.OneByteReader(NewReader(strings.NewReader(text))))
		if want := Normalize(text); err != nil || string(got) != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	})
}
