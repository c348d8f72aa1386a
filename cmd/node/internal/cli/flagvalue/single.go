package flagvalue

import (
	"errors"

	"github.com/spf13/pflag"
)

// ErrRepeated refuses a second, different value for a flag that holds one.
var ErrRepeated = errors.New("the flag already has another value")

// single is a value that refuses to forget what it was given.
type single struct {
	pflag.Value
	given bool
}

// Set implements pflag.Value.
func (v *single) Set(text string) error {
	earlier := v.String()
	if err := v.Value.Set(text); err != nil {
		return err
	}
	if v.given && v.String() != earlier {
		return ErrRepeated
	}
	v.given = true
	return nil
}

// RefuseRepeats makes a flag that holds one value refuse a second, different one. A list keeps all its values. A switch
// is left alone too, because --flag=false after --flag can only be meant to override it.
func RefuseRepeats(f *pflag.Flag) {
	switch f.Value.(type) {
	case *Repeated, *GrowingList:
		return
	}
	if f.Value.Type() != "bool" {
		f.Value = &single{Value: f.Value}
	}
}

// Underlying returns the value with which a flag was defined. Setting it replaces the text, even after [RefuseRepeats].
func Underlying(f *pflag.Flag) pflag.Value {
	if v, ok := f.Value.(*single); ok {
		return v.Value
	}
	return f.Value
}
