package http

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"floe/transport/http/internal/nearnames"
)

// textFields maps each binary field of a request to the field that takes plain text instead.
var textFields = map[string]string{"data": "text", "payloads": "texts"}

// jsonValues describes the values of json.UnmarshalTypeError.Value.
var jsonValues = map[string]string{
	"bool": "a boolean", "number": "a number", "string": "a string", "array": "an array", "object": "an object",
}

// explainBodyError rewords an error of the JSON decoder, in terms of the request and not of Go. into is the decoder's target.
func explainBodyError(err error, into any) error {
	if err == nil {
		return nil
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		got := cmp.Or(jsonValues[wrong.Value], fmt.Sprintf("the %.40s", wrong.Value)) // such as "number 1.5"
		if wrong.Field == "" {
			return fmt.Errorf("it must be an object, not %s", got)
		}
		want := wrong.Type
		if declared, ok := fieldTypes(into)[wrong.Field]; ok && elemOrSelf(declared) != want {
			return fmt.Errorf("%q must be %s, but it holds %s%s", wrong.Field, jsonKind(declared), got, textHint(wrong.Field))
		}
		return fmt.Errorf("%q must be %s, not %s%s", wrong.Field, jsonKind(want), got, textHint(wrong.Field))
	}
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		for name := range textFields {
			if t, ok := fieldTypes(into)[name]; ok {
				return fmt.Errorf("%q must be %s%s", name, jsonKind(t), textHint(name))
			}
		}
	}
	if quoted, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok { // the decoder has no type for this
		name, _ := strconv.Unquote(quoted)
		if near := nearnames.Of(name, slices.Values(fieldNames(into))); near != "" && near != quoted {
			return fmt.Errorf("unknown field %.100q; did you mean %s?", name, near)
		}
		return fmt.Errorf("unknown field %.100q; the body has %s", name, strings.Join(fieldNames(into), ", "))
	}
	if errors.Is(err, io.EOF) {
		return errors.New("it is empty, but must be a JSON object")
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("it is not JSON: %w", err)
	}
	return err
}

func textHint(field string) string {
	if other := textFields[field]; other != "" {
		return fmt.Sprintf("; for plain text, use %q", other)
	}
	return ""
}

func elemOrSelf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// jsonKind describes the JSON values that decode into t.
func jsonKind(t reflect.Type) string {
	switch t = elemOrSelf(t); t {
	case reflect.TypeFor[[]byte]():
		return "a base64 string"
	case reflect.TypeFor[[][]byte]():
		return "an array of base64 strings"
	case reflect.TypeFor[[]string]():
		return "an array of strings"
	case reflect.TypeFor[map[string]string]():
		return "an object of strings"
	}
	switch v := reflect.Zero(t); {
	case t.Kind() == reflect.String:
		return "a string"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Slice:
		return "an array"
	case v.CanInt():
		return fmt.Sprintf("a %d-bit integer", t.Bits())
	case v.CanUint():
		return "an unsigned integer"
	case v.CanFloat():
		return "a number"
	}
	return "an object"
}

// fieldTypes returns the top-level fields of a JSON body by name. body is a struct, a pointer to one, or nil.
func fieldTypes(body any) map[string]reflect.Type {
	fields := map[string]reflect.Type{}
	if t := reflect.TypeOf(body); t != nil && elemOrSelf(t).Kind() == reflect.Struct {
		for _, f := range reflect.VisibleFields(elemOrSelf(t)) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
				fields[name] = f.Type
			}
		}
	}
	return fields
}

func fieldNames(body any) []string { return slices.Sorted(maps.Keys(fieldTypes(body))) }
