package scenario

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Write returns the text of a scenario file with the faults of s.
func Write(comment string, settings []Setting, s *Scenario) string {
	var b strings.Builder
	for text := range strings.SplitSeq(comment, "\n") {
		fmt.Fprintf(&b, "# %s\n", text)
	}
	for _, setting := range settings {
		fmt.Fprintf(&b, "%s %s\n", setting.Name, setting.Value)
	}
	b.WriteString("\n")
	for _, step := range s.AtStart {
		fmt.Fprintf(&b, "%-8s %s\n", "0s", step.What())
	}
	for _, step := range s.Steps {
		fmt.Fprintf(&b, "%-8s %s for %s\n", seconds(step.At), step.What(), seconds(step.Length))
	}
	if s.Lasting != nil {
		fmt.Fprintf(&b, "%-8s %s for %s\n", "lasting", s.Lasting.What(), seconds(s.Lasting.Length))
	}
	return b.String()
}

func seconds(d time.Duration) string {
	return strconv.FormatFloat(float64(d)/float64(time.Second), 'f', -1, 64) + "s"
}
