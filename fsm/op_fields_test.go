package fsm_test

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

// An older node ignores a field that it does not know, and its state then diverges. -update leaves the list alone.
func TestEveryFieldOfAnOpHasAClusterVersion(t *testing.T) {
	const path = "testdata/op_fields.txt"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	fields := map[string]bool{}
	for _, c := range golden() { // TestGoldenCommands checks that they cover every kind
		collectFields(reflect.TypeOf(c.Op), fields)
	}
	for line := range strings.Lines(string(text)) {
		listed := strings.TrimSpace(line)
		if !fields[listed] {
			t.Errorf("%s has changed or is gone, but stored commands may have it", listed)
		}
		delete(fields, listed)
	}
	for field := range fields {
		t.Errorf("new field %q: let `needs` in table.go demand a new cluster version for an op that sets it, and then add it to %s", field, path)
	}
}

// collectFields adds the fields that a value of a type can encode, each with its key.
func collectFields(t reflect.Type, fields map[string]bool) {
	switch t.Kind() {
	case reflect.Map:
		collectFields(t.Key(), fields)
		collectFields(t.Elem(), fields)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		collectFields(t.Elem(), fields)
	case reflect.Struct:
		for f := range t.Fields() {
			key, _, _ := strings.Cut(f.Tag.Get("codec"), ",")
			name := strings.TrimSpace(fmt.Sprintf("%v.%s %s", t, f.Name, key))
			if (f.IsExported() || f.Anonymous) && !fields[name] {
				fields[name] = true
				collectFields(f.Type, fields)
			}
		}
	}
}
