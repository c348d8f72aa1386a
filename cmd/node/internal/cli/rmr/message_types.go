package rmr

import (
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"strconv"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/routing/derive"
)

var typeName = regexp.MustCompile(`^[A-Za-z]\w*$`)

// newMessageType accepts the number or the name of an RMR message type. ResolveType turns a name into its number.
func newMessageType() *flagvalue.Checked {
	number := flagvalue.Number(0, math.MinInt32, math.MaxInt32)
	return &flagvalue.Checked{Text: "0", Kind: "TYPE", Check: func(s string) (string, error) {
		if _, err := number.Check(s); err != nil && !typeName.MatchString(s) {
			return "", fmt.Errorf("%w, or a name such as RIC_INDICATION", err)
		}
		return s, nil
	}}
}

// ResolveType replaces the name in a flag for a message type by its number. It asks the node, which also knows the names
// of --nbi-config. Without a node, the well-known names apply.
func ResolveType(ctx context.Context, s *command.Session, c *command.Call, flag string) error {
	name := c.Text(flag)
	if !typeName.MatchString(name) {
		return nil
	}
	numbers := map[string]int32{}
	for _, t := range (derive.Config{}).NamedTypes() {
		numbers[t.Name] = t.Number
	}
	if s.Client != nil {
		types, err := s.Client.MessageTypes(ctx)
		if err != nil {
			return err
		}
		for _, t := range types {
			numbers[t.Name] = t.MType
		}
	}
	number, known := numbers[name]
	if !known {
		number, known = numbers[strings.ToUpper(name)]
	}
	if !known {
		return command.Usagef("--%s: no message type is named %q%s", flag, name, command.DidYouMean(name, maps.Keys(numbers)))
	}
	return flagvalue.Underlying(c.Flags.Lookup(flag)).Set(strconv.Itoa(int(number)))
}
