package slice

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
)

func mustPrepare(t *testing.T, text string) *fsm.Slice {
	t.Helper()
	stored, err := Prepare(oneFile(text))
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

func TestMacrosArithmeticAndUnscopedEnumeratorsCompile(t *testing.T) {
	for text, want := range map[string]string{
		"#define OP(n, T) void set##n(T n);\ninterface I { OP(X,\nint) }":                                          "::I::setX(int X)",
		"#define ID(x) x\n#define IN(T) M::T\nmodule M { enum E { a } } interface I { void f(ID(ID(IN(E))) ID); }": "::I::f(::M::E ID)",
		"#define META(x) [#x]\ninterface I { META(nonmutating) idempotent void f(); }":                             "::I::f() idempotent",
		"#if 1 + 1 == 2\ninterface I { void f(); }\n#endif":                                                        "::I::f()",
		"enum E { a, b } module M { interface I { void f(optional(b) int n); } }":                                  "::M::I::f(optional(1) int n)",
	} {
		stored := mustPrepare(t, text)
		if got := Operations(stored); !slices.Equal(got, []string{want}) {
			t.Errorf("%q: got %q", text, got)
		}
	}

	mustPrepare(t, "#define UNUSED(\n"+everySyntax)
}

func TestLoadContinuesACommentAndStoredTextKeepsItsMeaning(t *testing.T) {
	const text = "const string s = \"//\\\n\"; /* //\\\n*/ interface I { void f( // C:\\\n  int a, \\\n  int b,\nint c); }"
	writeFiles(t, map[string]string{"A.ice": text})
	for _, stored := range []*fsm.Slice{mustPrepare(t, text), mustCollect(t, "A.ice")} {
		if got := Operations(stored); !slices.Equal(got, []string{"::I::f(int c)"}) {
			t.Errorf("got %q", got)
		}
	}

	earlier := fsm.Slice(oneFile(text))
	if got := Operations(&earlier); !slices.Equal(got, []string{"::I::f(int a, int b, int c)"}) {
		t.Errorf("stored by an earlier release: %q", got)
	}
}

func TestLoadDefinesIceVersionAndStoredTextKeepsItsMeaning(t *testing.T) {
	const kept = "#include <ICE_VERSION.ice>\nconst string MY_ICE_VERSION = \"ICE_VERSION\"; // ICE_VERSION\n#define ICE_VERSION __ICE_VERSION__\n"
	if got := normalize(kept); got != kept {
		t.Errorf("got %q", got)
	}

	const text = "interface I {\n#if ICE_VERSION >= 30700\nvoid now();\n#else\nvoid old();\n#endif\n}"
	writeFiles(t, map[string]string{"A.ice": text})
	earlier := fsm.Slice(oneFile(text))
	for stored, want := range map[*fsm.Slice]string{
		mustPrepare(t, text): "::I::now()", mustCollect(t, "A.ice"): "::I::now()", &earlier: "::I::old()",
		mustPrepare(t, "#define ICE_VERSION 30600\n"+text): "::I::old()",
	} {
		if got := Operations(stored); !slices.Equal(got, []string{want}) {
			t.Errorf("%+v: got %q", stored, got)
		}
	}

	if !Compare(nil, mustPrepare(t, strings.Replace(text, "30700", "30800", 1))).DiffersInIce37 {
		t.Error("no dependence on the version is reported")
	}
}

func TestCompareReportsADependenceOnTheVersionOfIce(t *testing.T) {
	const text = "#if __ICE_VERSION__ >= 30800\n#define T long\n#else\n#define T int\n#endif\ninterface I { void f(T t); }"
	for text, want := range map[string]bool{
		text: true, "#define __ICE_VERSION__ 30708\n" + text: false, strings.Replace(text, "30800", "30700", 1): false,
	} {
		if got := Compare(nil, mustPrepare(t, text)).DiffersInIce37; got != want {
			t.Errorf("%q: got %v", text, got)
		}
	}
}

func TestCompareReportsACompactIDOfTwoClasses(t *testing.T) {
	const one = anOperation + "module A { class C(1) {} }"
	got := Compare(mustPrepare(t, one), mustPrepare(t, one+"module B { class C(1) {} class D(2) {} }"))
	if !slices.Equal(got.AmbiguousClasses, []string{"1"}) || !got.Breaks {
		t.Errorf("%+v", got)
	}
}

func TestOperationThatReturnsAValueMakesNoEventAmbiguous(t *testing.T) {
	stored := mustPrepare(t, `interface A { int f(); int get(); } interface B { void f(byte b); int get(int n); }
		interface C { void f(int n, out int m); }`)
	expectText(t, mustCompile(t, stored), "f", "07", "f(b=7)")
	if got := Compare(nil, stored).Ambiguous; got != nil {
		t.Errorf("ambiguous: %q", got)
	}
}

func TestLoadListsEachInvalidFileOnce(t *testing.T) {
	writeFiles(t, map[string]string{"A.ice": "/*", "B.ice": "interface I {", "C.ice": "#include <B.ice>", "D.ice": anOperation})
	_, err := Load([]string{"."})
	want := []string{"A.ice:1: the comment is not closed", `B.ice:1: expected "}", but the text ends`}
	if diff := cmp.Diff(want, strings.Split(err.Error(), "\n")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEventsThatNoDefinitionsExplainHaveTheirOwnErrors(t *testing.T) {
	defs := mustParse(t, "sequence<Value> All; struct S { All all; } interface I { void f(S s); void say(string s); }")
	if _, err := defs.JSON("f", []byte{8, 0, 0, 0, 1, 0, 0, 0}); !errors.Is(err, ErrClassEncoding) {
		t.Errorf("an empty sequence of classes: %v", err)
	}
	if _, err := defs.JSON("say", []byte{8, 0, 0, 0, 1, 0, 0, 0}); err == nil || errors.Is(err, ErrClassEncoding) {
		t.Errorf("a further byte: %v", err)
	}
	if _, err := defs.JSON("say", encapsulate("01 fc")); !errors.Is(err, ErrNotUTF8) {
		t.Errorf("Latin-1: %v", err)
	}
}

func TestRepeatedStructKeyIsRefused(t *testing.T) {
	defs := mustParse(t, "struct K { byte a; byte b = 2; } dictionary<K, byte> D; interface I { void f(D d); }")
	const first = `{"d":[{"key":{"a":1,"b":2},"value":3},`
	_, err := defs.Encode("f", []byte(first+`{"value":4,"key":{"a":1}}]}`))
	expectError(t, err, "d: entry 1 repeats a key")

	got, err := defs.Encode("f", []byte(first+`{"value":3,"key":{"a":2}}]}`))
	if want := encapsulate("02 010203 020203"); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %x, want %x: %v", got, want, err)
	}
}
