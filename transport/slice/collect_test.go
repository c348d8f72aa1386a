package slice

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
)

// mustCollect collects paths, and checks that a node accepts the result as it is, and that an export of it reads the same.
func mustCollect(t *testing.T, paths ...string) *fsm.Slice {
	t.Helper()
	stored, err := Collect(paths, nil)
	if err != nil {
		t.Fatal(err)
	}
	if prepared, err := Prepare(fsm.SetSlice(*stored)); err != nil || !prepared.Equal(stored) {
		t.Fatalf("a node makes %+v of %+v: %v", prepared, stored, err)
	}

	export := t.TempDir()
	var roots []string
	for _, f := range stored.Files {
		path := filepath.Join(export, f.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(f.Text), 0o600); err != nil {
			t.Fatal(err)
		}
		if !f.Included {
			roots = append(roots, f.Name)
		}
	}
	if again, err := CollectBelow(export, roots); err != nil || !again.Equal(stored) {
		t.Fatalf("the export of %+v reads as %+v: %v", stored, again, err)
	}
	return stored
}

func mustCompile(t *testing.T, stored *fsm.Slice) *Definitions {
	t.Helper()
	selection, err := Compile(stored)
	if err != nil {
		t.Fatal(err)
	}
	return selection.For("topic", "")
}

func namesOf(stored *fsm.Slice) (names []string) {
	for _, f := range stored.Files {
		if f.Included {
			f.Name += " included"
		}
		names = append(names, f.Name)
	}
	return names
}

func TestCollectedIncludesResolveOnANodeAsOnThisMachine(t *testing.T) {
	elsewhere, system := t.TempDir(), t.TempDir()
	usual := systemDirs
	systemDirs = []string{system}
	t.Cleanup(func() { systemDirs = usual })

	writeFiles(t, map[string]string{
		"src/app/Main.ice": `#define NUMBER byte
#include "Types.ice"
  #  include "../lib/Types.ice" // of the same name
#include <` + elsewhere + `/Far.ice>
#include <Ice/System.ice>
#include <Ice/Context.ice>
#include "sub\Deep.ice"
#include "Link.ice"
#include <lib/.defs.h>
#if 0
#include "Missing.ice"
#endif
interface I { void f(Near n, Lib l, Far r, Sys s, Deep d, Defs h, Ice::Context c); }
`,
		"src/app/Types.ice":    "struct Near { NUMBER near; }",
		"src/app/sub/Deep.ice": "#include \"../Types.ice\"\nstruct Deep { Near deep; }",
		"src/lib/Types.ice":    "#include \"TYPES.ice\"\nstruct Lib { Upper lib; }",
		"src/lib/TYPES.ice":    "enum Upper { upper }",
		"src/lib/.defs.h":      "#include <Types.ice>\nstruct Defs { Lib defs; }",

		elsewhere + "/Far.ice":     "#include \"Types.ice\"\nstruct Far { Third far; }",
		elsewhere + "/Types.ice":   "enum Third { third }",
		system + "/Ice/System.ice": "struct Sys { byte sys; }",
	})
	if err := os.Symlink("Types.ice", "src/app/Link.ice"); err != nil {
		t.Fatal(err)
	}
	if upper, _ := os.ReadFile("src/lib/TYPES.ice"); !strings.HasPrefix(string(upper), "enum") {
		t.Skip("the file system ignores case")
	}

	stored := mustCollect(t, "src/app/Main.ice")
	want := []string{filepath.Base(elsewhere) + "/Types.ice included", "2/TYPES.ice included", "Far.ice included", "Ice/System.ice included",
		"Main.ice", "Types.ice included", "lib/Types.ice included", "lib/defs.h.ice included", "sub/Deep.ice included"}
	if diff := cmp.Diff(want, namesOf(stored)); diff != "" {
		t.Errorf("names (-want +got):\n%s", diff)
	}
	if all := fmt.Sprint(stored); strings.Contains(all, elsewhere) || strings.Contains(all, system) {
		t.Errorf("a path of this machine is in %s", all)
	}
	if deep := stored.File("sub/Deep.ice").Text; !strings.HasPrefix(deep, `#include "../Types.ice"`) {
		t.Errorf("an include that needs no change became %q", deep)
	}

	const call = "f(n={near=1}, l={lib=upper}, r={far=third}, s={sys=2}, d={deep={near=3}}, h={defs={lib=upper}}, c={})"
	expectText(t, mustLoad(t, "src/app/Main.ice"), "f", "01 00 00 02 03 00 00", call)
	expectText(t, mustCompile(t, stored), "f", "01 00 00 02 03 00 00", call)
}

func TestCollectNamesFilesWhereverTheyAreLoadedFrom(t *testing.T) {
	writeFiles(t, map[string]string{
		"a/Main.ice": "#include <x/Types.ice>", "a/x/Types.ice": anOperation, "b/Main.ice": "", "b/old.ice/.q\"": anOperation,
	})
	absolute, _ := filepath.Abs("a")
	for _, c := range []struct{ paths, want []string }{
		{[]string{"a"}, []string{"Main.ice", "x/Types.ice"}},
		{[]string{absolute + "/", "./a/Main.ice"}, []string{"Main.ice", "x/Types.ice"}},
		{[]string{"a/Main.ice", "b/Main.ice"}, []string{"Main.ice", "b/Main.ice", "x/Types.ice included"}},
		{[]string{"b/old.ice/.q\""}, []string{"q_.ice"}},
	} {
		if diff := cmp.Diff(c.want, namesOf(mustCollect(t, c.paths...))); diff != "" {
			t.Errorf("%q (-want +got):\n%s", c.paths, diff)
		}
	}
	if got := portableName("../old.ice/a.ice"); got != "old.ice_/a.ice" {
		t.Errorf("a directory that is named like a file: %s", got)
	}
}

func TestCollectChangesOnlyTheIncludesThatNeedIt(t *testing.T) {
	long := strings.Repeat("x", 252)
	files := map[string]string{
		"Main.ice":      "#include <sub\\Outer.ice>\n#define NAME <" + long + ">\n#include <" + long + ">\n" + anOperation,
		"sub/Outer.ice": "#include <Inner.ice>", "sub/Inner.ice": "", long: "",
	}
	writeFiles(t, files)

	want := &fsm.Slice{Files: []fsm.SliceFile{
		{Name: "1001.ice", Included: true},
		{Name: "Main.ice", Text: strings.Replace(files["Main.ice"], "#include <"+long+">", `#include "1001.ice"`, 1)},
		{Name: "sub/Inner.ice", Included: true},
		{Name: "sub/Outer.ice", Text: files["sub/Outer.ice"], Included: true},
	}}
	if diff := cmp.Diff(want, mustCollect(t, "Main.ice")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestCollectReadsFilesAsEditorsSaveThem(t *testing.T) {
	const clean = "// caf\ufffd\n[\"a\ufffd\"] interface I { void f(); }\n"
	utf16 := []byte{0xff, 0xfe}
	for _, r := range strings.ReplaceAll(clean, "\n", "\r\n") {
		utf16 = append(utf16, byte(r), byte(r>>8))
	}
	writeFiles(t, map[string]string{
		"bom/A.ice": "\ufeff" + clean, "utf16/A.ice": string(utf16), "cr/A.ice": strings.ReplaceAll(clean, "\n", "\r"),
		"latin1/A.ice": strings.ReplaceAll(clean, "\ufffd", "\xe9"),
	})
	for _, dir := range []string{"bom", "utf16", "cr", "latin1"} {
		below, err := CollectBelow(dir, []string{"."})
		if stored := mustCollect(t, dir); stored.Files[0].Text != clean || !stored.Equal(below) {
			t.Errorf("%s: %+v, and below a root %+v: %v", dir, stored, below, err)
		}
	}
}

func TestCollectRefusesWhatItCannotStoreUnchanged(t *testing.T) {
	writeFiles(t, map[string]string{
		"Outer.ice": "", "root/Up.ice": `#include "../Outer.ice"`, "root/Split.ice": "#include \"../Outer\\\n.ice\"",
		"root/Value.ice": "#if 0\n[\"a\"] const string unit = \"\xb0C\";\n#endif", "root/Large.ice": strings.Repeat(" ", fsm.MaxSliceBytes+1),
	})
	for path, want := range map[string]string{
		"root/Split.ice": "Split.ice:1: write this #include on one line", "root/Value.ice": "Value.ice:2: a string is not UTF-8",
		"root/Large.ice": "1048577 bytes are over the limit of 1048576; load only the files that define the topics' interfaces",
	} {
		_, err := Collect([]string{path}, nil)
		expectError(t, err, want)
	}
	for path, want := range map[string]string{
		"Up.ice": "is not among the files", "../Outer.ice": "is not a .ice file below root", "Value.ice": "is not UTF-8", "None.ice": "no such file",
	} {
		_, err := CollectBelow("root", []string{path})
		expectError(t, err, want)
	}
}
