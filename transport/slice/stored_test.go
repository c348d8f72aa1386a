package slice

import (
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/needs"
)

const anOperation = "interface I { void f(); }"

func oneFile(text string, choices ...string) fsm.SetSlice {
	return fsm.SetSlice{Files: []fsm.SliceFile{{Name: "A.ice", Text: text}}, Interfaces: choices}
}

// includedBy returns n files that each include a text.
func includedBy(n int, text string) fsm.SetSlice {
	sent := fsm.SetSlice{Files: []fsm.SliceFile{{Name: "All.ice", Text: text, Included: true}}}
	for i := range n {
		sent.Files = append(sent.Files, fsm.SliceFile{Name: fmt.Sprint(i, ".ice"), Text: "#include <All.ice>"})
	}
	return sent
}

func TestNodeReadsNoFileOfItsMachine(t *testing.T) {
	writeFiles(t, map[string]string{"Local.ice": "interface I {}"})
	absolute, _ := filepath.Abs("Local.ice")
	for _, name := range []string{"Local.ice", absolute, "/A.ice", "Ice/Version.ice"} {
		_, err := Prepare(oneFile("\n#include <" + name + ">"))
		expectError(t, err, "A.ice:2: the included file")
	}
}

func TestPrepareNormalizesAndDropsFilesThatNothingIncludes(t *testing.T) {
	sent := oneFile("\ufeff#include <Ice\\Identity.ice>\r\n#include \"B.ice\"\r\n")
	sent.Files = append(sent.Files, fsm.SliceFile{Name: "Unused.ice", Text: "?", Included: true}, fsm.SliceFile{Name: "B.ice", Text: anOperation, Included: true})
	got, err := Prepare(sent)
	want := &fsm.Slice{Files: []fsm.SliceFile{
		{Name: "A.ice", Text: "#include <Ice\\Identity.ice>\n#include \"B.ice\"\n"}, {Name: "B.ice", Text: anOperation, Included: true}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}

	_, err = Prepare(oneFile("interface I {}", "J"))
	expectError(t, err, `no interface "J"`)
	_, err = Prepare(oneFile("interface I {}", "a,b=I"))
	expectError(t, err, "has a comma")
	for _, text := range []string{"", "interface I {} class C { int n; }"} {
		_, err = Prepare(oneFile(text))
		expectError(t, err, "define no operation")
	}
}

func TestCompileAcceptsALargeProject(t *testing.T) {
	needs.Time(t)
	types := repeat(200, "struct S%d { string name; long time; double value%d; };\n")
	sent := includedBy(150, "module Plant { module Types {"+types+"}; };")
	for i := range sent.Files[1:] {
		sent.Files[i+1].Text += fmt.Sprintf("\nmodule Plant { interface I%d { %s }; };", i, repeat(20, "void f%d(Types::S7 s, int n%d);"))
		sent.Interfaces = append(sent.Interfaces, fmt.Sprintf("topic%d=I%d", i, i))
	}
	if _, err := Prepare(sent); err != nil {
		t.Error(err)
	}
}

func TestCompileBoundsItsAllocationsWhateverMultipliesTheText(t *testing.T) {
	needs.Time(t)
	long := strings.Repeat("x", 900)
	var choices []string
	for i := range fsm.MaxSliceInterfaces {
		choices = append(choices, fmt.Sprint(i, "=I"))
	}
	split := oneFile(strings.Repeat(";", maxStoredTokens))
	split.Files = append(split.Files, fsm.SliceFile{Name: "B.ice", Text: ";"})

	for name, sent := range map[string]fsm.SetSlice{
		"tokens":            oneFile(strings.Repeat(";", 1_000_000)),
		"tokens of several": split,
		"tokens of macros":  oneFile(repeat(19, "#define M%d M%[2]d M%[2]d\n") + "#define M19 ;\nM0"),
		"includes":          includedBy(999, repeat(10_000, "sequence<int> a%d_%d;")),
		"skipped lines":     includedBy(999, "#if 0\n"+strings.Repeat("abc ", 100_000)+"\n#endif"),
		"long scopes":       oneFile("module " + long + " { enum " + long + " {" + repeat(50_000, "a%d_%d,") + "} }"),
		"constants":         oneFile(`const string c = "` + strings.Repeat(long, 500) + `"; struct S {` + repeat(20_000, "string a%d_%d=c;") + "}"),
		"one name":          oneFile("interface I {" + repeat(15_000, "void f(int a%d_%d);") + "}"),
		"choices":           oneFile("interface I {"+repeat(20_000, "void f%d_%d();")+"}", choices...),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Prepare(sent)
		runtime.ReadMemStats(&after)

		want := "too complex"
		if strings.HasPrefix(name, "tokens") {
			want = "more than 131072 tokens"
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %.200v", name, err)
		}
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 500 {
			t.Errorf("%s: allocated %d MiB", name, allocated)
		}
	}
}

func TestCompareNamesWhatChangesAndWhetherThatBreaksAConversion(t *testing.T) {
	const types = "struct S { int n; } class C { int n; }"
	const both = " interface I { void f(optional(1) int o, S s); } interface J { void g(); }"
	const f = "operation ::I::f(optional(1) int o, ::S s)"
	file := []string{"file A.ice"}
	for name, c := range map[string]struct {
		after fsm.SetSlice
		want  Difference
	}{
		"nothing":   {oneFile(types+both, "a=I", "b=J"), Difference{}},
		"a comment": {oneFile(types+both+"//", "a=I", "b=J"), Difference{Changed: file}},
		"additions": {oneFile(types+both+"class D {} interface K { idempotent void h(); }", "a=I", "b=J"),
			Difference{Changed: file, Added: []string{"operation ::K::h() idempotent", "class ::D"}}},
		"a struct": {oneFile("struct S { long n; } class C { int n; }"+both, "a=I", "b=J"),
			Difference{Changed: []string{"file A.ice", f}, Breaks: true}},
		"a compact id": {oneFile("struct S { int n; } class C(0) { int n; }"+both, "a=I", "b=J"),
			Difference{Changed: []string{"file A.ice", "class ::C"}, Breaks: true}},
		"a mode": {oneFile(types+strings.Replace(both, "void g", "idempotent void g", 1), "a=I", "b=J"),
			Difference{Changed: []string{"file A.ice", "operation ::J::g() idempotent"}, Breaks: true}},
		"a removal": {oneFile(types+"interface I {} interface J { void g(); }", "a=I", "b=J"),
			Difference{Changed: file, Removed: []string{f}, Breaks: true}},
		"a second meaning": {oneFile(types+both+"interface K { void g(int n); }", "a=I", "b=J"),
			Difference{Changed: file, Added: []string{"operation ::K::g(int n)"}, AmbiguousElsewhere: []string{"g"}, Breaks: true}},
		"two new meanings": {oneFile(types+both+"interface K { void h(); } interface L { void h(int n); }", "a=I", "b=J"),
			Difference{Changed: file, Added: []string{"operation ::K::h()", "operation ::L::h(int n)"}, AmbiguousElsewhere: []string{"h"}}},
		"a choice": {oneFile(types+both, "a=I", "b=I"),
			Difference{Added: []string{"interface b=I"}, Removed: []string{"interface b=J"}, Breaks: true}},
		"their order": {oneFile(types+both, "b=J", "a=I"), Difference{Changed: []string{"interface choices, in their order"}, Breaks: true}},
	} {
		before := oneFile(types+both, "a=I", "b=J")
		if diff := cmp.Diff(c.want, Compare((*fsm.Slice)(&before), (*fsm.Slice)(&c.after))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestCompareIgnoresAnEarlierAmbiguity(t *testing.T) {
	const text = "interface I { void f(); } interface J { void f(int n); }"
	before, after := fsm.Slice(oneFile(text)), fsm.Slice(oneFile(text+"// a comment"))
	if got := Compare(&before, &after); got.Ambiguous != nil || got.Breaks {
		t.Errorf("%+v", got)
	}
}

func TestCompareWithNoDefinitions(t *testing.T) {
	loaded := fsm.Slice(oneFile("interface I { void f(); }", "I"))
	all := []string{"file A.ice", "interface I", "operation ::I::f()"}
	if diff := cmp.Diff(Difference{Added: all}, Compare(nil, &loaded)); diff != "" {
		t.Errorf("a first load (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(Difference{Removed: all, Breaks: true}, Compare(&loaded, nil)); diff != "" {
		t.Errorf("a removal (-want +got):\n%s", diff)
	}

	broken := fsm.Slice(oneFile("?", "I"))
	if got := Compare(&broken, &loaded); !slices.Equal(got.Added, all[2:]) {
		t.Errorf("after definitions that do not compile: %+v", got)
	}
}

func TestLongSignatureIsShortened(t *testing.T) {
	stored := fsm.Slice(oneFile("interface I { void f(" + repeat(1000, "int a%d_%d, ") + "int last); }"))
	if got := Operations(&stored)[0]; len(got) > 2*maxSignature || !strings.HasSuffix(got, ", ...)") {
		t.Errorf("%d bytes: %.100s", len(got), got)
	}
}

func FuzzPrepare(f *testing.F) {
	f.Add("#include <d/B.ice>\ninterface I { void f(S s); }", "d/B.ice", "#include \"../A.ice\"\nstruct S { int n; }", "a.>=I")
	f.Fuzz(func(t *testing.T, text, name, included, choice string) {
		sent := oneFile(text, choice)
		sent.Files = append(sent.Files, fsm.SliceFile{Name: name, Text: included, Included: true})
		stored, err := Prepare(sent)
		if err != nil {
			return
		}
		if _, err := Compile(stored); err != nil {
			t.Fatalf("another node cannot compile it: %v", err)
		}
		if d := Compare(nil, stored); len(d.Added) < len(stored.Files) || d.Breaks {
			t.Fatalf("a first load: %+v", d)
		}
	})
}

func TestCompareTellsWhereAnOperationBecomesAmbiguous(t *testing.T) {
	with := func(choices ...string) *fsm.Slice {
		return &fsm.Slice{Interfaces: choices, Files: []fsm.SliceFile{{Name: "a.ice",
			Text: "module A { interface I { void f(int a); } interface J { void f(long b); } }"}}}
	}
	for name, c := range map[string]struct {
		before, after *fsm.Slice
		want          string
	}{
		"first load with choices":  {nil, with("i=I", "j=J"), "[] [f]"},
		"choices dropped":          {with("i=I", "j=J"), with(), "[f] []"},
		"choices added":            {with(), with("i=I"), "[] []"},
		"another choice":           {with("i=I"), with("i=I", "j=J"), "[] []"},
		"a topic gets both":        {with("i=I"), with("i=I", "i=J"), "[f] []"},
		"general choice dropped":   {with("i=I", "J"), with("i=I"), "[] [f]"},
		"general choice from none": {nil, with("J"), "[] []"},
	} {
		if d := Compare(c.before, c.after); fmt.Sprint(d.Ambiguous, d.AmbiguousElsewhere) != c.want {
			t.Errorf("%s: got %v and %v elsewhere, want %s", name, d.Ambiguous, d.AmbiguousElsewhere, c.want)
		}
	}
}
