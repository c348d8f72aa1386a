package icestorm

import (
	"fmt"
	"strings"
)

// ParseProperty parses one line of a properties file. name is empty for a blank line or a comment. assigned reports
// whether the line contains an unescaped =.
func ParseProperty(line string) (name, value string, assigned bool, err error) {
	var parts [2]strings.Builder
	part, kept := 0, [2]int{} // kept is each part's length without trailing white space
	for i := 0; i < len(line); i++ {
		b := line[i]
		escaped := b == '\\' && i+1 < len(line) && strings.IndexByte("\\#= \t", line[i+1]) >= 0
		switch {
		case escaped:
			i++
			b = line[i]
		case b == '#':
			i = len(line)
			continue
		case b == '=' && part == 0:
			part = 1
			continue
		case b == ' ' || b == '\t':
			if parts[part].Len() > 0 {
				parts[part].WriteByte(b)
			}
			continue
		}
		parts[part].WriteByte(b)
		kept[part] = parts[part].Len()
	}
	name, value = parts[0].String()[:kept[0]], parts[1].String()[:kept[1]]
	if name == "" && part == 1 {
		return "", "", false, fmt.Errorf("there is no name before the =")
	}
	return name, value, part == 1, nil
}
