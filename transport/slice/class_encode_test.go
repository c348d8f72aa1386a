package slice

import "testing"

const classTypes = `class B { byte i; optional(1) string o; } class D extends B { B left; B right; }
	interface I { void f(B a, B b); }`

func TestEncodedInstancesDecodeToTheSameValues(t *testing.T) {
	defs := mustParse(t, classTypes)
	for _, args := range []string{
		`{"a":{"@type":"::B","i":1,"o":"x"},"b":{"@type":"::B","i":2}}`,
		`{"a":{"@type":"::D","i":1,"left":{"@type":"::B","@id":1,"i":2},"right":{"@ref":1}},"b":{"@type":"::B","i":3}}`,
		`{"a":{"@type":"::D","@id":1,"i":1,"o":"x","left":{"@ref":1},"right":{"@type":"::B","@id":2,"i":2}},"b":{"@ref":2}}`,
	} {
		encoded, err := defs.Encode("f", []byte(args))
		if err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		if got, err := defs.JSON("f", encoded); string(got) != args {
			t.Errorf("got %s, want %s: %v", got, args, err)
		}
	}
}

func TestReferenceMayPrecedeItsInstance(t *testing.T) {
	got, err := mustParse(t, classTypes).Encode("f", []byte(`{"a":{"@ref":5},"b":{"@id":5,"i":7}}`))
	if want := encapsulate("01 31 033a3a42 05000000 07 02"); string(got) != string(want) {
		t.Errorf("got %x, want %x: %v", got, want, err)
	}
}

func TestEncoderNamesTheWrongValueInASecondInstance(t *testing.T) {
	_, err := mustParse(t, classTypes).Encode("f", []byte(`{"a":{"@type":"D","i":1,"left":{"i":2},"right":{}},"b":null}`))
	expectError(t, err, `a.right: "i"`)
}

func TestEncoderFillsInOptionalDefaultsAndModules(t *testing.T) {
	defs := mustParse(t, `module M { class B {} class Leaf extends B { optional(1) int a = 5; } class Twin extends B {}
		module N { class Twin extends B {} } interface I { void f(B b); } }`)
	for given, want := range map[string]string{
		`{"@type":"Leaf"}`:          `{"@type":"::M::Leaf","a":5}`,
		`{"@type":"M::Leaf","a":6}`: `{"@type":"::M::Leaf","a":6}`,
		`{"@type":"Leaf","a":null}`: `{"@type":"::M::Leaf"}`,
		`{"@type":"N::Twin"}`:       `{"@type":"::M::N::Twin"}`,
	} {
		encoded, err := defs.Encode("f", []byte(`{"b":`+given+`}`))
		if err != nil {
			t.Fatalf("%s: %v", given, err)
		}
		if got, err := defs.JSON("f", encoded); string(got) != `{"b":`+want+`}` {
			t.Errorf("got %s, want %s: %v", got, want, err)
		}
	}
	_, err := defs.Encode("f", []byte(`{"b":{"@type":"Twin"}}`))
	expectError(t, err, "::M::N::Twin or ::M::Twin")
}

func TestTableListsASharedInstanceOnce(t *testing.T) {
	got, err := mustParse(t, classTypes).Encode("f", []byte(`{"a":{"@type":"D","i":1,"left":{"@id":1,"i":2},"right":{"@ref":1}},"b":null}`))
	if want := encapsulate("01 19 033a3a44 06000000 01 01  01 01 31 033a3a42 05000000 02  32 02 05000000 01  00"); string(got) != string(want) {
		t.Errorf("got %x, want %x: %v", got, want, err)
	}
}

func TestInstancesSideBySideDoNotAddToTheDepth(t *testing.T) {
	defs := mustParse(t, `class C { C inner; } sequence<C> All; interface I { void f(All all); }`)
	mustEncode(t, defs, "f", `{"all":[`+joined(2*maxDepth, `{"inner":{"inner":null}}`)+`]}`)
}

func TestEncoderFindsAClassInAnotherFile(t *testing.T) {
	writeFiles(t, map[string]string{
		"Use.ice":   "module M { class C; class Twice; interface I { void f(C c); void g(Twice t); } }",
		"One.ice":   "module M { class C(1) { byte b; } class Twice {} } module N { module M { class C {} } }",
		"Other.ice": "module M { class C(1) { byte b; } class Twice { byte b; } }",
	})
	defs := mustLoad(t, ".")
	for _, instance := range []string{`{"b":7}`, `{"@type":"::M::C","b":7}`, `{"@type":"M::C","b":7}`} {
		if got := mustEncode(t, defs, "f", `{"c":`+instance+`}`); string(got) != string(encapsulate("01 33 01 05000000 07")) {
			t.Errorf("%s: got %x", instance, got)
		}
	}

	_, err := defs.Encode("f", []byte(`{"c":{"@type":"C"}}`))
	expectError(t, err, "write ::M::C or ::N::M::C")
	_, err = defs.Encode("g", []byte(`{"t":{}}`))
	expectError(t, err, "t: the class ::M::Twice is ambiguous")
}
