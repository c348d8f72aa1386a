package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestScaleFlagsSetSizesAndIdleTime(t *testing.T) {
	for flags, want := range map[string][]time.Duration{
		"":                        {10 * time.Second, 10 * time.Second},
		"--nodes 4,120 --idle 3s": {3 * time.Second, 3 * time.Second},
		"--short":                 {200 * time.Millisecond},
	} {
		o, err := parse(strings.Fields("scale " + flags))
		var idle []time.Duration
		for _, r := range scaleRows(&o) {
			if size, ok := r.runner.(scaleSize); ok {
				idle = append(idle, size.idle)
			}
		}
		if err != nil || !slices.Equal(idle, want) {
			t.Errorf("%q: idle for %v, want %v; error: %v", flags, idle, want, err)
		}
	}
	for _, flag := range []string{"--nodes=2", "--nodes=251", "--nodes=3,", "--idle=-1s", "--idle=5"} {
		if _, err := parse([]string{"scale", flag}); err == nil {
			t.Errorf("%s was accepted", flag)
		}
	}
}
