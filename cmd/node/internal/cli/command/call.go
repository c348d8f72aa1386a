package command

import (
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/flagvalue"
)

// Call holds the parsed arguments and flags of one invocation.
type Call struct {
	Args  []string
	Flags *pflag.FlagSet
	// Instances[i] is the INSTANCE/ prefix of argument i, if it names another cluster. Only the shell sets it.
	Instances []string

	confirmed         bool // the user has agreed to a question
	scoped            bool // a change was sent with the scope of its plan
	wideningConfirmed bool // see Preview.Widens
}

// Bool reports whether a flag exists and is true.
func (c *Call) Bool(name string) bool {
	v, err := c.Flags.GetBool(name)
	return err == nil && v
}

// Text returns the value of a flag, or "" if the command lacks it.
func (c *Call) Text(name string) string {
	f := c.Flags.Lookup(name)
	if f == nil {
		return ""
	}
	return f.Value.String()
}

// Duration returns the value of a flag that holds a duration.
func (c *Call) Duration(name string) time.Duration {
	d, _ := time.ParseDuration(c.Text(name)) // validated when it was set
	return d
}

// List returns the items of a flag that may be repeated.
func (c *Call) List(name string) []string {
	if l, ok := c.Flags.Lookup(name).Value.(*flagvalue.Repeated); ok {
		return l.Items
	}
	return nil
}

// Number returns the value of a numeric flag, which was validated when it was set.
func (c *Call) Number(name string) int64 {
	n, _ := strconv.ParseInt(c.Text(name), 10, 64)
	return n
}

// Int32 returns the value of a numeric flag, which was validated when it was set.
func (c *Call) Int32(name string) int32 { return int32(c.Number(name)) }

// NeedFlags returns a usage error unless all the flags were given.
func (c *Call) NeedFlags(path string, names ...string) error {
	for _, name := range names {
		if !c.Flags.Changed(name) {
			return Usagef("`%s' needs --%s", path, name)
		}
	}
	return nil
}
