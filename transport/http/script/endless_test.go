package script

import (
	"errors"
	"io"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

// repeated yields its byte without end.
type repeated byte

func (b repeated) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(b)
	}
	return len(p), nil
}

func TestCommandWithoutAnEndStopsTheReader(t *testing.T) {
	needs.Time(t)
	for _, start := range []string{"", "/*"} {
		r := NewReader(io.MultiReader(strings.NewReader(start), io.LimitReader(repeated(0), 2*maxCommand)))
		if _, err := r.Next(); !errors.Is(err, errEndless) {
			t.Errorf("after %q: got %v, want %v", start, err, errEndless)
		}
	}
}

func TestLongStreamOfCommandsIsNotEndless(t *testing.T) {
	needs.Time(t)
	for _, first := range []string{"topics\n", "\n"} {
		blanks := func() io.Reader { return io.LimitReader(repeated(' '), maxCommand*2/3) }
		r := NewReader(io.MultiReader(blanks(), strings.NewReader(first), blanks(), strings.NewReader("topics\n")))
		var err error
		for err == nil {
			_, err = r.Next()
		}
		if err != io.EOF {
			t.Errorf("with the first line %q: got %v, want EOF", first, err)
		}
	}
}
