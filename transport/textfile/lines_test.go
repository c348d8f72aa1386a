package textfile

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func allLines(r io.Reader, limit int) (all []string, err error) {
	for lines, err := range Lines(r, limit) {
		if err != nil {
			return all, err
		}
		for _, line := range lines {
			all = append(all, string(line))
		}
	}
	return all, nil
}

func TestLinesSplitsAndDecodes(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                  nil,
		"\ufeff":                            nil,
		"a\n\n b \n":                        {"a", "", " b "},
		"\ufeffa\r\n\r\nb\nc":               {"a", "", "b", "c"},
		"\"a\r\n1%\r2%\r\n":                 {"\"a", "1%\r2%"},
		"\xff\x00\n\xe4":                    {"\xff\x00", "\xe4"},
		"\xff\xfe\xe4\x00\r\x00\n\x00b\x00": {"ä", "b"},
		"\xfe\xff\x00\xe4\x00\n":            {"ä"},
	} {
		for _, r := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			if got, err := allLines(r, 8); err != nil || !slices.Equal(got, want) {
				t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
			}
		}
	}
}

func TestLinesYieldsNoPartialLineOnError(t *testing.T) {
	for want, r := range map[string]io.Reader{
		"limit of 8 bytes": strings.NewReader("a\n12345678\nb\n"),
		"broken":           io.MultiReader(strings.NewReader("a\nb"), iotest.ErrReader(errors.New("broken"))),
	} {
		if got, err := allLines(r, 8); err == nil || !strings.Contains(err.Error(), want) || !slices.Equal(got, []string{"a"}) {
			t.Errorf("got %q, %v; want the first line and %q", got, err, want)
		}
	}
}

func FuzzLines(f *testing.F) {
	f.Add("a\r\n\nb\rc")
	f.Fuzz(func(t *testing.T, text string) {
		text = "x" + text // no byte order mark
		want := strings.Split(strings.TrimSuffix(strings.ReplaceAll(text, "\r\n", "\n"), "\n"), "\n")
		if got, err := allLines(iotest.OneByteReader(strings.NewReader(text)), len(text)+1); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	})
}
