package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"floe/transport/ice/icestorm"
)

const maxFileSize = 1 << 20

func readFile(path string, decode func(string) string) ([]*Entry, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxFileSize {
		return nil, fmt.Errorf("%s: not a properties file: larger than %d bytes", path, maxFileSize)
	}
	if decode != nil {
		return parseFile(path, decode(string(b)))
	}
	return parseFile(path, string(b))
}

func parseFile(path, text string) ([]*Entry, error) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text) // line endings may be mixed
	if strings.HasPrefix(strings.TrimSpace(text), "<") {
		return nil, fmt.Errorf("%s: XML, not a properties file; deploy an IceGrid descriptor with icegridadmin", path)
	}
	var entries []*Entry
	for i, line := range strings.Split(text, "\n") {
		e, err := parseEntry(path, i+1, strings.TrimPrefix(line, "\ufeff")) // files are often concatenated
		if err != nil {
			return nil, err
		}
		if e.Name != "" {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

func parseEntry(file string, line int, text string) (*Entry, error) {
	name, value, assigned, err := icestorm.ParseProperty(text)
	e := &Entry{File: file, Line: line, Name: name, Value: value}
	switch {
	case strings.ContainsRune(name+value, 0):
		return nil, fmt.Errorf("%s: binary data, or UTF-16 without a byte order mark; expected a properties file", e.Where())
	case err != nil:
		return nil, fmt.Errorf("%s: %w", e.Where(), err)
	case name != "" && !assigned:
		e.Name = "(no property)" // the text may be part of a secret
		e.Mark(Unsupported, "the line is not NAME=VALUE and is ignored, as in Ice")
	case !utf8.ValidString(name + value):
		e.Caution(Honoured, "the line is not valid UTF-8; its bytes are used as they are")
	}
	return e, nil
}

// IsProperty reports whether an argument sets a property: --Prefix.Name[=VALUE].
func IsProperty(arg string) bool {
	name, _, _ := strings.Cut(arg, "=")
	return strings.HasPrefix(name, "--") && strings.Contains(name, ".")
}

// parseArgs parses the properties among args. file and line give their location.
func parseArgs(file string, line int, args []string) ([]*Entry, error) {
	var entries []*Entry
	for _, arg := range args {
		if !IsProperty(arg) {
			continue
		}
		if !strings.Contains(arg, "=") {
			arg += "=1"
		}
		e, err := parseEntry(file, line, arg[2:])
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// splitWords splits text at separators outside quotes. Outside single quotes, a backslash escapes a quote or a
// separator.
func splitWords(text, separators string) ([]string, error) {
	var words []string
	var word []byte
	var quote byte
	text += separators[:1]
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && quote != '\'' && i+2 < len(text) && strings.IndexByte(`"'`+separators, text[i+1]) >= 0:
			i++
			word = append(word, text[i])
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote != 0 || strings.IndexByte(separators, c) < 0:
			word = append(word, c)
		case len(word) > 0:
			words, word = append(words, string(word)), nil
		}
	}
	if quote != 0 {
		return nil, errors.New("unmatched quote")
	}
	return words, nil
}

// locate resolves a path from the entry. As in Ice, it is relative to the working directory. If no such file exists,
// the directory of the entry's file is tried.
func (e *Entry) locate(path string) string {
	if _, err := os.Stat(path); err == nil || filepath.IsAbs(path) {
		return path
	}
	beside := filepath.Join(filepath.Dir(e.File), path)
	if _, err := os.Stat(beside); err != nil {
		return path
	}
	return beside
}
