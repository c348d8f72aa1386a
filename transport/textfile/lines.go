package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
)

// Lines yields the lines of a stream as soon as they are complete, in batches if they arrived together. It handles a
// byte order mark as [NewReader] does. A line ends with LF, CRLF or the end of the stream; any other CR is data. It is
// an error if a line, including its line ending, exceeds limit bytes, or if a read error cuts it short.
func Lines(r io.Reader, limit int) iter.Seq2[[][]byte, error] {
	return func(yield func([][]byte, error) bool) {
		in := bufio.NewScanner(decode(r))
		in.Buffer(make([]byte, min(limit, 64<<10)), limit)
		in.Split(func(data []byte, atEOF bool) (int, []byte, error) {
			if bytes.IndexByte(data, '\n') >= 0 { // much faster than LastIndexByte on a long line
				data = data[:bytes.LastIndexByte(data, '\n')+1]
			} else if !atEOF || len(data) == 0 || in.Err() != nil {
				return 0, nil, nil
			}
			return len(data), data, nil
		})
		for in.Scan() {
			if !yield(splitLines(bytes.Clone(in.Bytes())), nil) {
				return
			}
		}
		if err := in.Err(); errors.Is(err, bufio.ErrTooLong) {
			yield(nil, fmt.Errorf("the line is over the limit of %d bytes", limit))
		} else if err != nil {
			yield(nil, err)
		}
	}
}

func splitLines(text []byte) (lines [][]byte) {
	for line := range bytes.Lines(text) {
		if rest, ended := bytes.CutSuffix(line, []byte("\n")); ended {
			line = bytes.TrimSuffix(rest, []byte("\r"))
		}
		lines = append(lines, line)
	}
	return lines
}
