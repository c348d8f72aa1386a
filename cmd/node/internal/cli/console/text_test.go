package console

import (
	"errors"
	"os"
	"testing"

	"floe/transport/http/api"
)

func TestUserTextStaysText(t *testing.T) {
	const text, shown = "a\n\x1b", `a\n\u001b`
	for name, tt := range map[string]struct{ got, want string }{
		"string":       {Sprintf("%s\n", text), shown + "\n"},
		"bytes":        {Sprintf("%s", []byte(text)), shown},
		"list":         {Sprintf("%v", []string{text}), "[" + shown + "]"},
		"error":        {Sprintf("%v", errors.New(text)), shown},
		"verbatim":     {Sprintf("%s", Verbatim(text)), text},
		"local error":  {string(ErrorText(errors.New(text))), "a\n\\u001b"},
		"node's error": {string(ErrorText(&api.Error{Message: text})), shown},
		"line":         {LineText([]byte("a\tb")), "a\tb"},
		"two lines":    {LineText([]byte("a\nb")), "hex:610a62"},
		"not UTF-8":    {LineText([]byte{0xff}), "hex:ff"},
	} {
		if tt.got != tt.want {
			t.Errorf("%s: got %q, want %q", name, tt.got, tt.want)
		}
	}
}

func TestPipeIsNoTerminal(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if IsTerminal(r) || WritesToTerminal(w) || StartMeter(w) != nil {
		t.Error("a pipe counts as a terminal")
	}
}
