package command

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
)

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestPrintFailsIfItsOutputIsLost(t *testing.T) {
	s := &Session{}
	s.Out = fullDisk{}
	for name, text := range map[string]func(){
		"line": func() { s.Linef("secret") },
		"table": func() {
			w := s.Columns("NAME")
			fmt.Fprintln(w, "a")
			_ = w.Flush()
		},
	} {
		if err := s.Print(nil, text); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: %v", name, err)
		}
		if err := s.Print(nil, func() {}); err != nil {
			t.Errorf("the command after the %s: %v", name, err)
		}
	}
}
