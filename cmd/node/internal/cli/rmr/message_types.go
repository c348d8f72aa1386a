package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"strconv"
	"strings"

	"floe/routing/derive"
	"floe/transport/http/api"
)

var typeName = regexp.MustCompile(`^[A-Za-z]\w*$`)

// newMessageType accepts the number or the name of an RMR message type. resolveType turns a name into its number.
func newMessageType() *value {
	number := newNumber(0, math.MinInt32, math.MaxInt32)
	return &value{text: "0", kind: "TYPE", check: func(s string) (string, error) {
		if _, err := number.check(s); err != nil && !typeName.MatchString(s) {
			return "", fmt.Errorf("%w, or a name such as RIC_INDICATION", err)
		}
		return s, nil
	}}
}

// resolveType replaces the name in a flag for a message type by its number. It asks the node, which also knows the names
// of --nbi-config. Without a node, the well-known names apply.
func (s *session) resolveType(ctx context.Context, c *call, flag string) error {
	name := c.text(flag)
	if !typeName.MatchString(name) {
		return nil
	}
	numbers := map[string]int32{}
	for _, t := range (derive.Config{}).NamedTypes() {
		numbers[t.Name] = t.Number
	}
	if s.client != nil {
		types, err := s.client.MessageTypes(ctx)
		if e, ok := errors.AsType[*api.Error](err); err != nil && (!ok || e.Kind != api.NotFound) { // an older node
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
		return usagef("--%s: no message type is named %q%s", flag, name, didYouMean(name, maps.Keys(numbers)))
	}
	return c.flags.Set(flag, strconv.Itoa(int(number)))
}
