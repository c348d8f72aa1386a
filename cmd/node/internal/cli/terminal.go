package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/peterh/liner"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"floe/transport/http/api"
	"floe/transport/http/script"
)

// terminal reads the lines of a person, one byte at a time, with history and
// completion.
type terminal struct {
	state   *liner.State
	shell   *shell
	ctx     context.Context // of the shell's run; liner's callbacks take none
	line    string          // what is left of the line
	earlier string          // the lines before it of a command that is not complete
	pending func() bool
	history string
}

func isTerminal(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	return f == os.Stdin && term.IsTerminal(int(f.Fd()))
}

// paint returns what gives a text a colour, or another look, on a terminal
// that has colours (no-color.org).
func (s *session) paint(code string) func(string) verbatim {
	if !s.inColour() {
		return func(text string) verbatim { return verbatim(api.Printable(text)) }
	}
	return func(text string) verbatim { return verbatim(sprintf("\x1b[%sm%s\x1b[0m", code, text)) }
}

func (s *session) inColour() bool {
	if s.env == nil || !showsTerminal(s.out) {
		return false
	}
	without, _ := s.env("NO_COLOR")
	kind, _ := s.env("TERM")
	return without == "" && kind != "dumb"
}

func newTerminal(sh *shell, ctx context.Context) *terminal {
	t := &terminal{state: liner.NewLiner(), shell: sh, ctx: ctx, pending: func() bool { return false }}
	t.state.SetCtrlCAborts(true)
	t.state.SetTabCompletionStyle(liner.TabPrints)
	t.state.SetWordCompleter(t.complete)
	if dir, err := os.UserCacheDir(); err == nil {
		t.history = filepath.Join(dir, "floe", "history")
	}
	if f, err := os.Open(t.history); err == nil {
		_, _ = t.state.ReadHistory(f) // an unreadable history is no history
		f.Close()
	}
	return t
}

// close gives the terminal back and keeps the history.
func (t *terminal) close() {
	if t.history != "" && os.MkdirAll(filepath.Dir(t.history), 0o700) == nil {
		if f, err := os.OpenFile(t.history, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600); err == nil {
			_, _ = t.state.WriteHistory(f) // not worth a word
			f.Close()
		}
	}
	_ = t.state.Close() // the terminal is gone if this fails
}

// Read is there for io.Reader; the shell's reader uses ReadByte.
func (t *terminal) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	c, err := t.ReadByte()
	if err != nil {
		return 0, err
	}
	b[0] = c
	return 1, nil
}

// ReadByte prompts when a new line is due.
func (t *terminal) ReadByte() (byte, error) {
	if t.line == "" {
		prompt := "...> "
		if !t.pending() {
			prompt, t.earlier = "floe> ", ""
		}
		line, err := t.prompt(prompt)
		if err != nil {
			return 0, err
		}
		if strings.TrimSpace(line) != "" {
			t.state.AppendHistory(line)
		}
		t.line = line + "\n"
		t.earlier += t.line
	}
	c := t.line[0]
	t.line = t.line[1:]
	return c, nil
}

// prompt reads a line, unless the shell is to end before there is one.
func (t *terminal) prompt(prompt string) (string, error) {
	type answer struct {
		line string
		err  error
	}
	given := make(chan answer, 1)
	go func() {
		line, err := t.state.Prompt(prompt)
		given <- answer{line, err}
	}()
	select {
	case a := <-given:
		return a.line, a.err
	case <-t.ctx.Done():
		return "", t.ctx.Err()
	}
}

// offers are the words that may follow some: commands, those of a command,
// flags, topics, nodes or MEIDs.
func (t *terminal) offers(before []string, begun string) (offers []string) {
	parent := strings.Join(before, " ")
	for _, c := range t.shell.order {
		if c.parent == parent {
			offers = append(offers, c.name+" ")
		}
	}
	if len(offers) > 0 {
		return offers
	}
	c, args := t.shell.commands[before[0]], before[1:]
	if c != nil && c.run == nil && len(args) > 0 {
		c, args = t.shell.commands[before[0]+" "+before[1]], before[2:]
	}
	if c == nil || c.run == nil {
		return nil
	}
	if strings.HasPrefix(begun, "--") {
		flags := pflag.NewFlagSet(c.name, pflag.ContinueOnError)
		c.addFlags(flags, false)
		flags.VisitAll(func(f *pflag.Flag) { offers = append(offers, "--"+f.Name+" ") })
		return offers
	}
	s := t.shell.session.completing()
	defer s.close()
	if last := before[len(before)-1]; namesByFlag[last] != nil {
		return asWords(namesByFlag[last](s, t.ctx, begun), last == "--topic")
	}
	args = slices.DeleteFunc(slices.Clone(args), func(w string) bool { return strings.HasPrefix(w, "--") })
	if isFile(c.argKinds(len(args))) {
		return fileNames(begun)
	}
	return asWords(s.argNames(t.ctx, c, args, begun), c.topic != nil && c.topic(len(args)))
}

// asWords are names as they are typed in the shell.
func asWords(names []string, topics bool) (words []string) {
	for _, name := range names {
		if topics {
			name = script.QuoteTopic(name)
		}
		words = append(words, api.Printable(name)+" ")
	}
	return words
}

// fileNames are the files that go on with a path, and directories with a slash;
// those that would need quotes are left out.
func fileNames(begun string) (names []string) {
	dir, base := filepath.Split(begun)
	entries, err := os.ReadDir(filepath.Clean(dir)) // "" is here
	if err != nil {
		return nil
	}
	for _, e := range entries {
		name := dir + e.Name()
		if unfit(name) || strings.ContainsAny(name, " '\"\\;#") || e.Name()[0] == '.' && base == "" {
			continue
		}
		end := " "
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			end = "/"
		}
		names = append(names, name+end)
	}
	return names
}

// complete offers words that go on with the one before the cursor, which liner
// counts in characters.
func (t *terminal) complete(line string, cursor int) (head string, completions []string, tail string) {
	pos := len(string([]rune(line)[:cursor]))
	words, start := script.Begun(t.earlier + line[:pos])
	if start -= len(t.earlier); start < 0 { // the word began on a line before
		return line[:pos], nil, line[pos:]
	}
	head, word, tail := line[:start], line[start:pos], line[pos:]
	offers := t.offers(words, word)
	return head, slices.DeleteFunc(offers, func(o string) bool { return !strings.HasPrefix(o, word) }), tail
}
