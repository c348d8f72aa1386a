package slice

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func parse(text string) (*Definitions, error) {
	defs := newDefinitions()
	tokens, err := scan("a.ice", text)
	if err != nil {
		return nil, err
	}
	return defs, defs.add("a.ice", tokens, includeStandard)
}

func mustParse(t testing.TB, text string) *Definitions {
	t.Helper()
	defs, err := parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return defs
}

func mustLoad(t testing.TB, paths ...string) *Definitions {
	t.Helper()
	defs, err := Load(paths)
	if err != nil {
		t.Fatal(err)
	}
	return defs
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %.300v, want %q", err, want)
	}
}

const everySyntax = `// it's a "comment
#ifndef GUARD
#  define GUARD
#pragma once
[["cpp:header-ext:h", "x]"]]
#include <Ice/BuiltinSequences.ice> // trailing
#include "Ice/Current.ice"
#include <Ice/Identity.ice>
#define REAL \
    double
#define Level Level
#if 0
  it's "not Slice
#  if 1
#    error no
#  else
#    error no
#  endif
#elif defined(GUARD) && !defined OTHER && (__ICE_VERSION__ >= 30700 || 0)
module A::B { /** doc
  */ enum Level { low = 0x10, high, }; const Level Usual = Level::high; const int Tag = 010; }
#else
#error no
#endif
module A {
  const string Greeting = "a\tb" "\x41\7\u00fc\?\q//\"";
  ["cpp:comparable"] struct \struct {
    B::Level level = B::Usual; ::A::B::Level other = B::low; REAL x = -.5e+1f; string s = Greeting; bool \out = true;
    long n = -9223372036854775808;
  };
  exception E { string why = ""; } exception F extends E {}
  interface Later; class C; class C;
  local interface L { void f(LocalObject o); }
  interface I { ["amd"] idempotent optional(1) int f(["cpp:array"] Ice::IntSeq a, optional(B::Tag) \struct s, out Later* p) throws E, F; }
  interface Later extends I {}
  class C(3) implements I, Later { Ice::Context c; nonmutating void g(); }
  class C;
}
#endif`

func TestParserReadsSliceAsPeopleWriteIt(t *testing.T) {
	defs := mustParse(t, everySyntax)
	data, err := defs.Encode("f", []byte(`{"a":[], "s":{}}`))
	if err != nil || data[7] != 8<<3|formatFSize || data[12] != 17 {
		t.Fatalf("%x: %v", data, err)
	}
	expectText(t, defs, "f", fmt.Sprintf("%x", data[6:]),
		`f(a=[], s={level=high, other=low, x=-5, s="a\tbA\aü?\\q//\"", out=true, n=-9223372036854775808})`)
	expectText(t, mustParse(t, "struct Value { byte b; }; interface I { void f(Value v, I i); };"), "f", "01 00", "f(v={b=1}, i=null)")
}

func TestConditionsAreEvaluatedAsInC(t *testing.T) {
	for condition, want := range map[string]bool{
		"if 1 || 0 && 0": true, "if (1 || 0) && 0": false, "if 0 && 1": false, "if 0 || 1": true, "if 0 || 0": false,
		"if 1 < 1": false, "if 1 <= 1": true, "if 1 > 1": false, "if 1 >= 1": true, "if 3 > 2 > 1": false,
		"if N == 2L": true, "if N != 2": false, "if !N == 1": false, "if GONE": false, "ifdef N": true, "ifdef GONE": false,
		"if 1 + N * 3 == 7": true, "if 1 << 2 + 1 == 8": true, "if (1 | 2 == 2) == 1": true, "if -7 / 2 == -3": true, "if ~0 == -1": true,
		"if 1 ? 0 : 1": false, "if 5 - 2 - 3": false, "if 7 % 4 ^ 3": false, "if 3 > 2": true, "if 2 <= 1": false, "if 1 != 2": true, "if 8 >> 2 & 1": false,
	} {
		_, err := parse("#define N (2)\n#define GONE 1\n#undef GONE\n#" + condition + "\n#error true\n#else\n#error false\n#endif")
		expectError(t, err, fmt.Sprint("#error ", want))
	}
}

// repeat formats each number from 0 with its successor.
func repeat(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i, i+1)
	}
	return b.String()
}

func TestErrorsGiveFileAndLine(t *testing.T) {
	for _, c := range [][2]string{
		{"/*\n*/ struct S { int a\nint b; }", `2: expected ";", found "int"`},
		{"module M {\n", `1: expected "}", but the text ends`},
		{"\n/* open", "2: the comment is not closed"},
		{"const string s = \"open;\n\";", "1: expected a value"},
		{`const string s = "\777";`, "1: the escape sequence"},
		{"\nstrukt S", "2: expected a definition"},
		{"struct 1", "1: expected a name"},
		{"struct S { S s; }", "1: S is not defined"},
		{"struct S {}", "1: the struct S has no members"},
		{"struct S { int a[3]; }", "1: expected metadata"},
		{"[\"a\" struct S {\n}", `1: expected "]"`},
		{"struct S { int a; long a; }", "1: the name or the tag of a"},
		{"struct S { optional(1) int a; }", "1: a struct cannot"},
		{"struct S { void f(); }", "1: only interfaces"},
		{"struct S { int* p; }", "1: expected a name"},
		{"class C { void v; }", `1: expected "("`},
		{"interface I { int a; }", `1: expected "("`},
		{"class C { optional(1) int a; optional(1) int b; }", "1: the name or the tag of b"},
		{"class C { optional(-1) int a; }", "1: expected an integer from 0"},
		{"class C extends C {}", "1: ::C cannot inherit"},
		{"class C {} interface I extends C {}", "1: ::I cannot inherit"},
		{"class C {}\nclass C {}", "2: ::C is already defined"},
		{"class C; interface C {}", "1: ::C is already defined"},
		{"exception E {} sequence<E> S;", "1: ::E is not a data type"},
		{"const int N = 1; sequence<N> S;", "1: ::N is not a data type"},
		{"const int N = int;", "1: int is not a constant"},
		{"const byte B = 256;", "1: expected an integer from 0 to 255"},
		{"class C { Object* p = \"a\"; }", "1: a constant or default value cannot have the type proxy"},
		{"class B { int a; } class C : B {}\nclass D : C { int a; }", "2: a base class already has a member a"},
		{"class C0 {}\n" + repeat(101, "class C%[2]d : C%[1]d {}\n"), "102: ::C101 has more than 100 base classes"},
		{`const string S = "` + strings.Repeat("x", 1<<20) + "\";\n" + repeat(16, "const string S%d_%d = S;\n"), "16: the constants and default values take"},
		{"enum E { a = 1, b = 0, c }", "1: the value 1 of c"},
		{"enum E { a = 2147483647, b }", "1: the value 2147483648 of b"},
		{"\n#include <my dir/b-1.ice>", `2: cannot find the included file "my dir/b-1.ice"`},
		{"#include b.ice", "1: #include needs"},
		{"#include", "1: #include needs"},
		{"#import", "1: expected a preprocessor directive"},
		{"#ifdef A\n\n", "1: #ifdef without #endif"},
		{"#endif", "1: #endif without #if"},
		{"#if 1 1", "1: expected an operator"},
		{"#if 1 / 0", "1: 1 / 0 has no value"},
		{"#if 1 << -1", "1: 1 << -1 has no value"},
		{"#if -1 < 0u", "1: the condition mixes"},
		{"enum E { a } enum F { a } class C(a) {}", "1: a is not defined"},
		{"module M { enum E { a } } class C(a) {}", "1: a is not defined"},
		{"#if", "1: expected an integer"},
		{"#define F(x) x\nF(1", "2: the arguments of F are not closed"},
		{"#define F(x) x\nF(1, 2)", `2: expected ")"`},
		{"#define F(x) x\n" + strings.Repeat("F(", 200) + strings.Repeat(")", 200), "2: macros are nested"},
		{"#if " + strings.Repeat("(", 200), "1: the condition is nested"},
		{strings.Repeat("module M {", 101), "1: modules are nested"},
		{strings.Repeat("x", 1001), "1: a name or number is longer"},
		{repeat(101, "#define M%d M%d\n") + "M0", "102: macros are nested"},
		{repeat(7, "#define M%d"+strings.Repeat(" M%[2]d", 10)+"\n") + "#define M7\nM0", "9: more than 2097152 tokens"},
	} {
		_, err := parse(c[0])
		expectError(t, err, "a.ice:"+c[1])
	}
}

func writeFiles(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLoadFindsFilesAndIncludes(t *testing.T) {
	files := map[string]string{
		"src/app/Main.ice":  "\ufeff#include <app/Types.ice>\r\n#include <Lib.ice>\r\ninterface I { void f(T t, L l); }\r\n",
		"src/app/Types.ice": "// caf\xe9\r#include \"Types.ice\"\rstruct T { byte b; }",
		"lib/sub/Lib.ice":   "\xff\xfe" + strings.Join(strings.Split("enum L { x }", ""), "\x00") + "\x00",
		"src/notes.txt":     "?", "src/._Main.ice": "?", "src/.git/Old.ice": "?", "empty/README": "",
		"bad/Outer.ice": `#include "Inner.ice"`, "bad/Inner.ice": "\n\n?", "Large.ice": "",
	}
	for i := range maxNesting + 1 {
		files[fmt.Sprintf("deep/%d.ice", i)] = fmt.Sprintf("#include <%d.ice>", i+1)
	}
	writeFiles(t, files)
	if err := os.Symlink("src", "link"); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate("Large.ice", maxFile+1); err != nil {
		t.Fatal(err)
	}
	for _, paths := range [][]string{{"src", "lib"}, {"src/app/Main.ice", "lib/sub/Lib.ice"}, {"link", "lib", "src"}} {
		expectText(t, mustLoad(t, paths...), "f", "07 00", "f(t={b=7}, l=x)")
	}
	for path, want := range map[string]string{
		"src": "Main.ice:2: cannot find", "empty": "contains no .ice file", "missing": "no such file",
		"bad/Outer.ice": "bad/Inner.ice:3: ", "Large.ice": "is larger than", "deep/0.ice": "includes are nested",
	} {
		_, err := Load([]string{path})
		expectError(t, err, want)
	}
}

func TestDifferentDefinitionsAreAmbiguous(t *testing.T) {
	const file = "#ifndef G\n#define G\nmodule M { %s interface I { void f(T t); } }\n#endif"
	for _, c := range [][2]string{
		{"struct T { int a; }", "struct T { float a; }"}, {"struct T { int a; }", "struct T { int b; }"},
		{"enum T { a }", "enum T { b }"}, {"sequence<int> T;", "sequence<long> T;"},
		{"dictionary<int, int> T;", "dictionary<long, int> T;"}, {"class T(1) { int a; }", "class T(1) { optional(1) int a; }"},
		{"class B {} class T(1) extends B {}", "class B { int a; } class T(1) extends B {}"},
	} {
		writeFiles(t, map[string]string{"1.ice": fmt.Sprintf(file, c[0]), "2.ice": fmt.Sprintf(file, c[1])})
		_, err := mustLoad(t, ".").Text("f", encapsulate("01 23 01 00"))
		expectError(t, err, "is ambiguous")
	}
}

func TestClassesComeFromAllFiles(t *testing.T) {
	writeFiles(t, map[string]string{"Base.ice": "class B {} interface I { void f(B b); }",
		"Derived.ice": "#include <Base.ice>\nclass D(1) extends B { B b; }"})
	expectText(t, mustLoad(t, "."), "f", "01 03 01  01 21 033a3a42  20", `f(b={@type="::D", b={@type="::B"}})`)
}

func TestOnlySelectsAnInterfaceWithItsBases(t *testing.T) {
	defs := mustParse(t, `module M { interface A { void set(int n); void ping(); } interface B extends A {}
		interface AB { void set(string s); idempotent void ping(); } }`)
	_, err := defs.Text("set", encapsulate("41000000"))
	expectError(t, err, "::M::A (a.ice:1) and ::M::AB (a.ice:2)")
	expectText(t, defs, "ping", "", "ping()")
	_, err = defs.Mode("ping")
	expectError(t, err, "is ambiguous")
	for _, name := range []string{"B", "M::B", "::M::B"} {
		only, err := defs.Only([]string{name})
		if err != nil {
			t.Fatal(err)
		}
		expectText(t, only, "set", "03000000", "set(n=3)")
	}
	_, err = defs.Only([]string{"A", "C"})
	expectError(t, err, `no interface "C"`)
}

func FuzzParse(f *testing.F) {
	f.Add(everySyntax, []byte{0})
	f.Add(codecTypes, []byte{1, 0x23, 1, 0})
	place := regexp.MustCompile(`^[\w/]+\.ice:[1-9]\d*: `)
	f.Fuzz(func(t *testing.T, text string, data []byte) {
		defs, err := parse(text)
		if err != nil {
			if !place.MatchString(err.Error()) {
				t.Fatalf("no file and line: %v", err)
			}
			return
		}
		for name := range defs.operations {
			checkDecoding(t, defs, name, encapsulate(fmt.Sprintf("%x", data)))
		}
	})
}
