package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/peterh/liner"
	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/script"
)

// terminal reads interactive input, with history and completion, and passes it to the shell one byte at a time.
type terminal struct {
	state   *liner.State
	shell   *shell
	ctx     context.Context // stored because liner's callbacks take no context
	line    string          // unread rest of the current line
	earlier string          // the lines entered so far of an incomplete command
	pending func() bool
	history string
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
		_, _ = t.state.ReadHistory(f) // ignore an unreadable history
		f.Close()
	}
	return t
}

// close saves the history and restores the terminal's mode.
func (t *terminal) close() {
	if t.history != "" && os.MkdirAll(filepath.Dir(t.history), 0o700) == nil {
		if f, err := os.OpenFile(t.history, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600); err == nil {
			_, _ = t.state.WriteHistory(f) // best effort
			f.Close()
		}
	}
	_ = t.state.Close() // fails only if the terminal is gone
}

// Read implements io.Reader. The shell's reader calls ReadByte instead.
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

// ReadByte returns the next byte of input, and prompts for a new line when the current one is used up.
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

// prompt reads a line. It returns early if the shell's context is done.
func (t *terminal) prompt(prompt string) (string, error) {
	type result struct {
		line string
		err  error
	}
	results := make(chan result, 1)
	go func() {
		line, err := t.state.Prompt(prompt)
		results <- result{line, err}
	}()
	select {
	case a := <-results:
		return a.line, a.err
	case <-t.ctx.Done():
		return "", t.ctx.Err()
	}
}

// candidates returns the possible next words after before: commands, subcommands, flags, files, topics, nodes or MEIDs.
func (t *terminal) candidates(before []string, prefix string) (candidates []string) {
	parent := strings.Join(before, " ")
	for _, c := range t.shell.order {
		if c.Parent == parent {
			candidates = append(candidates, c.Name+" ")
		}
	}
	if len(candidates) > 0 {
		return candidates
	}
	c, args := t.shell.commands[before[0]], before[1:]
	if c != nil && c.Run == nil && len(args) > 0 {
		c, args = t.shell.commands[before[0]+" "+before[1]], before[2:]
	}
	if c == nil || c.Run == nil {
		return nil
	}
	if strings.HasPrefix(prefix, "--") {
		flags := pflag.NewFlagSet(c.Name, pflag.ContinueOnError)
		c.AddFlags(flags, false)
		flags.VisitAll(func(f *pflag.Flag) { candidates = append(candidates, "--"+f.Name+" ") })
		return candidates
	}
	s := completionSession(t.shell.session)
	defer s.Close()
	if last := before[len(before)-1]; namesByFlag[last] != nil {
		return asWords(namesByFlag[last](t.ctx, s, prefix), last == "--topic")
	}
	args = slices.DeleteFunc(slices.Clone(args), func(w string) bool { return strings.HasPrefix(w, "--") })
	if isFile(argKinds(c, len(args))) {
		return fileNames(prefix)
	}
	return asWords(argNames(t.ctx, s, c, args, prefix), c.Topic != nil && c.Topic(len(args)))
}

// asWords formats names as they must be typed in the shell.
func asWords(names []string, topics bool) (words []string) {
	for _, name := range names {
		if topics {
			name = script.QuoteTopic(name)
		}
		words = append(words, api.Printable(name)+" ")
	}
	return words
}

// fileNames lists the directory of the path prefix, adding a slash to subdirectories. It omits names that need quotes.
func fileNames(prefix string) (names []string) {
	dir, base := filepath.Split(prefix)
	entries, err := os.ReadDir(filepath.Clean(dir)) // Clean turns "" into "."
	if err != nil {
		return nil
	}
	for _, e := range entries {
		name := dir + e.Name()
		if uncompletable(name) || strings.ContainsAny(name, " '\"\\;#") || e.Name()[0] == '.' && base == "" {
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

// complete implements liner's WordCompleter. cursor counts characters, not bytes.
func (t *terminal) complete(line string, cursor int) (head string, completions []string, tail string) {
	pos := len(string([]rune(line)[:cursor]))
	words, start := script.Begun(t.earlier + line[:pos])
	if start -= len(t.earlier); start < 0 { // the word began on an earlier line
		return line[:pos], nil, line[pos:]
	}
	head, word, tail := line[:start], line[start:pos], line[pos:]
	candidates := t.candidates(words, word)
	return head, slices.DeleteFunc(candidates, func(o string) bool { return !strings.HasPrefix(o, word) }), tail
}
