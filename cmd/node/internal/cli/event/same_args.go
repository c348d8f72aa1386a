package event

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
)

// sameArgs reports whether the args of a line have the values that were decoded from its data.
func sameArgs(decoded, args []byte) bool {
	want, err := parseValues(decoded)
	if err != nil {
		return false
	}
	got, err := parseValues(args)
	return err == nil && sameValue(want, got)
}

func parseValues(text []byte) (values any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&values)
	return values, err
}

func sameValue(want, got any) bool {
	switch want := want.(type) {
	case map[string]any:
		got, ok := got.(map[string]any)
		return ok && maps.EqualFunc(want, got, sameValue)
	case []any:
		got, ok := got.([]any)
		return ok && slices.EqualFunc(want, got, sameValue)
	case json.Number:
		return sameNumber(want, got)
	}
	return want == got
}

// sameNumber compares rounded numbers, as a tool such as jq may have left them. A long may also be a string, as a node
// writes it, and must then be exact.
func sameNumber(want json.Number, got any) bool {
	switch got := got.(type) {
	case json.Number:
		a, _ := want.Float64() // cannot fail: it was decoded from a number
		b, err := got.Float64()
		return err == nil && a == b
	case string:
		a, wantErr := want.Int64()
		b, gotErr := strconv.ParseInt(got, 10, 64)
		return wantErr == nil && gotErr == nil && a == b
	}
	return false
}
