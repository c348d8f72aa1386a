package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"floe/cmd/node/internal/cli/console"
	"floe/transport/textfile"
)

// PayloadLimit is the size limit of a payload read from stdin, in bytes.
const PayloadLimit = 16 << 20

// ReadPayload returns arg itself, or the content of stdin if arg is "-".
func (s *Session) ReadPayload(arg string) ([]byte, error) {
	if arg != "-" {
		return []byte(arg), nil
	}
	if s.Shell {
		return nil, ErrShellInput
	}
	b, err := io.ReadAll(io.LimitReader(s.In, PayloadLimit+1))
	if err == nil && len(b) > PayloadLimit {
		err = fmt.Errorf("more than %d bytes on stdin", PayloadLimit)
	}
	return b, err
}

// ReadFile returns the normalized contents of a file, or of stdin if path is "-". It fails beyond limit bytes.
func (s *Session) ReadFile(path string, limit int64) (string, error) {
	var text strings.Builder
	in := s.In
	if path == "-" && s.Shell {
		return "", ErrShellInput
	}
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
		if info, err := f.Stat(); err == nil {
			text.Grow(int(min(info.Size(), limit)))
		}
	}
	n, err := io.Copy(&text, io.LimitReader(in, limit+1))
	if err == nil && n > limit {
		err = fmt.Errorf("%s: more than %d bytes", path, limit)
	}
	return textfile.Normalize(text.String()), err
}

// tokenFileLimit is far more than a token needs. It ends the read of a device such as /dev/zero.
const tokenFileLimit = 1 << 20

// readAtMost returns the first bytes of a file, up to limit.
func readAtMost(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit))
}

// ErrShellInput is the error for the argument "-" (stdin) inside the shell.
var ErrShellInput = Usagef("- is not available in the shell: stdin holds the commands")

// Confirm asks a yes/no question. It returns false without asking if stdin is not a terminal.
func (s *Session) Confirm(question string) bool {
	if !console.IsTerminal(s.In) {
		return false
	}
	answer, err := s.readAnswer(question + " [y/N] ")
	answer = strings.ToLower(strings.TrimSpace(answer))
	return err == nil && (answer == "y" || answer == "yes")
}

func (s *Session) readAnswer(question string) (string, error) {
	if s.Prompt != nil {
		return s.Prompt(question)
	}
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	console.Fprintf(s.Err, "%s", question)
	var answer string
	read := make(chan error, 1)
	go func() {
		var err error
		answer, err = bufio.NewReader(s.In).ReadString('\n')
		read <- err
	}()
	select {
	case err := <-read:
		return answer, err
	case <-interrupted.Done(): // the same signal ends the process, and with it the read
		console.Fprintf(s.Err, "\n")
		return "", interrupted.Err()
	}
}
