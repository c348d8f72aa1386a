package http

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/invopop/jsonschema"

	"floe/routing"
	"floe/transport/http/api"
)

// schemas collects the JSON schemas of the API's types, with their Go comments.
type schemas struct {
	reflector   jsonschema.Reflector
	byName      jsonschema.Definitions
	inResponses jsonschema.Definitions // those that occur in responses
	types       map[string]reflect.Type
}

func newSchemas(t *testing.T) *schemas {
	s := &schemas{byName: jsonschema.Definitions{}, types: map[string]reflect.Type{}}
	s.reflector = jsonschema.Reflector{Anonymous: true, AllowAdditionalProperties: true, Mapper: s.special, LookupComment: s.comment}
	for _, dir := range []string{"api", "../../routing"} {
		if err := s.reflector.AddGoComments("floe/transport/http", dir, jsonschema.WithFullComment()); err != nil {
			t.Fatal(err)
		}
	}
	for _, e := range allEndpoints() {
		s.of(e.responses...)
	}
	s.inResponses = maps.Clone(s.byName)
	return s
}

// of returns the schema that admits the type of any of the values, or text if there are none.
func (s *schemas) of(values ...any) *jsonschema.Schema {
	var all []*jsonschema.Schema
	for _, v := range values {
		schema := s.reflector.Reflect(v)
		for name, definition := range schema.Definitions {
			definition.Required = slices.DeleteFunc(definition.Required, func(field string) bool { return inEmbeddedPointer(s.types[name], field) })
			s.byName[name] = definition
		}
		schema.Version, schema.Definitions = "", nil
		all = append(all, schema)
	}
	switch len(all) {
	case 0:
		return &jsonschema.Schema{Type: "string"}
	case 1:
		return all[0]
	}
	return &jsonschema.Schema{AnyOf: all}
}

// body returns the schema of a request body, which admits no unknown fields.
func (s *schemas) body(v any, required []string) *jsonschema.Schema {
	if v == nil {
		return s.of()
	}
	ref, name := s.of(v), reflect.TypeOf(v).Name()
	schema := *s.byName[name]
	schema.AdditionalProperties, schema.Required = jsonschema.FalseSchema, required
	if s.inResponses[name] != nil {
		name, ref.Ref = name+"Body", ref.Ref+"Body"
	}
	s.byName[name] = &schema
	return ref
}

// special returns the schemas that reflection cannot derive, and records each type by name.
func (s *schemas) special(t reflect.Type) *jsonschema.Schema {
	s.types[t.Name()] = t
	switch {
	case t == reflect.TypeFor[api.Kind]():
		schema := &jsonschema.Schema{Type: "string"}
		for _, kind := range api.Kinds() {
			schema.Enum = append(schema.Enum, kind)
		}
		return schema
	case t == reflect.TypeFor[routing.Severity]():
		return &jsonschema.Schema{Type: "string", Enum: []any{routing.Warning.String(), routing.Error.String()}}
	case t.Kind() == reflect.Uint32, t.Kind() == reflect.Uint64:
		return &jsonschema.Schema{Type: "integer", Minimum: "0"}
	}
	return nil
}

var goName = regexp.MustCompile(`\b[A-Z]\w*`)

// comment returns a Go comment on one line. In a field's comment, fields get their JSON names.
func (s *schemas) comment(t reflect.Type, field string) string {
	text := s.reflector.CommentMap[strings.TrimSuffix(t.PkgPath()+"."+t.Name()+"."+field, ".")]
	text = strings.Join(strings.Fields(text), " ")
	if field == "" {
		return text
	}
	return goName.ReplaceAllStringFunc(text, func(word string) string {
		f, _ := t.FieldByName(word)
		return cmp.Or(jsonName(f), word)
	})
}

// inEmbeddedPointer reports whether a field is omitted when an embedded pointer is nil.
func inEmbeddedPointer(t reflect.Type, name string) bool {
	return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return jsonName(f) == name && len(f.Index) > 1 && t.FieldByIndex(f.Index[:len(f.Index)-1]).Type.Kind() == reflect.Pointer
	})
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}
