package nemesis

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// arg is an argument of a verb that is not a node.
type arg struct {
	name string
	// fallback is the value of an optional argument, or "" if the argument is required.
	fallback string
	// parse stores the word in s. If the word is invalid, it returns a description of the valid ones.
	parse  func(word string, s *step) (want string)
	format func(s step) string
}

func numberArg(name, fallback string, low, high int, field func(*step) *int) arg {
	return arg{name: name, fallback: fallback,
		parse: func(word string, s *step) string {
			number, err := strconv.Atoi(word)
			if err != nil || number < low || number > high {
				return fmt.Sprintf("a whole number from %d to %d", low, high)
			}
			*field(s) = number
			return ""
		},
		format: func(s step) string { return strconv.Itoa(*field(&s)) }}
}

func percentArg(low, high int) arg {
	a := numberArg("PERCENT", "", low, high, func(s *step) *int { return &s.Percent })
	parse := a.parse
	a.parse = func(word string, s *step) string { return parse(strings.TrimSuffix(word, "%"), s) }
	return a
}

func delayArg(fallback string) arg {
	return arg{name: "TIME", fallback: fallback,
		parse: func(word string, s *step) string {
			d, err := time.ParseDuration(word)
			if err != nil || d < time.Millisecond || d > time.Hour {
				return "a time from 1ms to 1h"
			}
			s.Delay = d
			return ""
		},
		format: func(s step) string { return s.Delay.String() }}
}

var offsetArg = arg{name: "OFFSET",
	parse: func(word string, s *step) string {
		d, err := time.ParseDuration(word)
		if err != nil || d%time.Second != 0 {
			return "whole seconds, such as +1h or -90s"
		}
		s.Offset = d
		return ""
	},
	format: func(s step) string { return fmt.Sprintf("%+ds", s.Offset/time.Second) }}

// placeArg is a position in a file, in percent of its size.
var placeArg = arg{name: "PLACE", fallback: "50%",
	parse: func(word string, s *step) string {
		percent, err := strconv.ParseFloat(strings.TrimSuffix(word, "%"), 64)
		if err != nil || !(percent >= 0 && percent <= 99.9) {
			return "a position from 0% to 99.9%"
		}
		s.Place = int(math.Round(10 * percent))
		return ""
	},
	format: func(s step) string { return fmt.Sprintf("%g%%", float64(s.Place)/10) }}

func choiceArg(field func(*step) *string, choices ...string) arg {
	return arg{name: strings.Join(choices, "|"),
		parse: func(word string, s *step) string {
			if !slices.Contains(choices, word) {
				return "one of " + strings.Join(choices, ", ")
			}
			*field(s) = word
			return ""
		},
		format: func(s step) string { return *field(&s) }}
}

// switchArg is a choice between two words. If it is optional, off is the default.
func switchArg(off, on string, optional bool, field func(*step) *bool) arg {
	a := arg{name: off + "|" + on,
		parse: func(word string, s *step) string {
			if word != off && word != on {
				return off + " or " + on
			}
			*field(s) = word == on
			return ""
		},
		format: func(s step) string {
			if *field(&s) {
				return on
			}
			return off
		}}
	if optional {
		a.fallback = off
	}
	return a
}
