package http

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"floe/transport/http/internal/nearnames"
)

// textFields maps each binary field of a request to the field that takes plain text instead.
var textFields = map[string]string{"data": "text", "payloads": "texts"}

// jsonValues describes the kinds of JSON values.
var jsonValues = map[jsontext.Kind]string{
	't': "a boolean", 'f': "a boolean", '0': "a number", '"': "a string", '[': "an array", '{': "an object",
}

// explainBodyError rewords an error of the JSON decoder, in terms of the request and not of Go. into is the decoder's target.
func explainBodyError(err error, text []byte, into any) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return explainSyntax(syntax, text)
	}
	wrong, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return err
	case errors.Is(wrong.Err, json.ErrUnknownName):
		return explainUnknown(wrong.JSONPointer.LastToken(), into)
	}
	return explainValue(wrong, into)
}

// fieldPath returns a position in the body, such as args.samples.2.
func fieldPath(at jsontext.Pointer) string {
	return fmt.Sprintf("%.200s", strings.Join(slices.Collect(at.Tokens()), "."))
}

var trailingComma = regexp.MustCompile(`^,\s*[\]}]`)

// explainSyntax recognizes a surrogate by the error's text, because the decoder exports no value for it.
func explainSyntax(err *jsontext.SyntacticError, text []byte) error {
	where := ""
	if err.JSONPointer != "" {
		where = fmt.Sprintf(" in %q", fieldPath(err.JSONPointer))
	}

	switch cause := fmt.Sprint(err.Err); {
	case !utf8.Valid(text):
		return errors.New("it is not UTF-8" + where)
	case strings.Contains(cause, "surrogate"):
		return errors.New(`a \u escape is an unpaired surrogate` + where)
	case trailingComma.Match(text[min(int(err.ByteOffset), len(text)):]):
		return errors.New("it is not JSON: a comma follows the last item" + where)
	default:
		return fmt.Errorf("it is not JSON: %s%s", cause, where)
	}
}

func explainUnknown(name string, into any) error {
	if near := nearnames.Of(name, slices.Values(fieldNames(into))); near != "" && near != strconv.Quote(name) {
		return fmt.Errorf("unknown field %.100q; did you mean %s?", name, near)
	}
	return fmt.Errorf("unknown field %.100q; the body has %s", name, strings.Join(fieldNames(into), ", "))
}

// explainValue describes a value that does not fit its field.
func explainValue(wrong *json.SemanticError, into any) error {
	path := slices.Collect(wrong.JSONPointer.Tokens())
	got := cmp.Or(jsonValues[wrong.JSONKind], "null")
	if wrong.JSONKind == '0' && len(wrong.JSONValue) > 0 { // it is out of range, or has a fraction
		got = fmt.Sprintf("the number %.40s", wrong.JSONValue)
	}
	if len(path) == 0 {
		return fmt.Errorf("it must be an object, not %s", got)
	}

	field, want := fieldPath(wrong.JSONPointer), wrong.GoType
	declared := fieldTypes(into)[path[0]]
	isElement := len(path) == 2 && declared != nil && (declared.Kind() == reflect.Slice || declared.Kind() == reflect.Map)
	if isElement {
		field, want = path[0], declared
	}

	switch _, badBase64 := errors.AsType[base64.CorruptInputError](wrong.Err); {
	case badBase64:
		return fmt.Errorf("%q must be %s%s", field, jsonKind(want), textHint(field))
	case wrong.Err != nil && wrong.JSONKind != '0': // the type reads its own text, as a time does
		return fmt.Errorf("%q is invalid: %.300v", field, wrong.Err)
	case isElement:
		return fmt.Errorf("%q must be %s, but it holds %s%s", field, jsonKind(want), got, textHint(field))
	}
	return fmt.Errorf("%q must be %s, not %s%s", field, jsonKind(want), got, textHint(field))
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
	case reflect.TypeFor[time.Time]():
		return "a time such as 2026-01-31T12:00:00Z"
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
