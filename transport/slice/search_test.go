package slice

import (
	"slices"
	"strings"
	"testing"
)

// expectLoads loads each list of paths in both orders. It expects that text for the event f, or else that error.
func expectLoads(t *testing.T, wants map[string]string) {
	t.Helper()
	for list, want := range wants {
		t.Run(list, func(t *testing.T) {
			paths := strings.Fields(list)
			for range 2 {
				if strings.HasPrefix(want, "f(") {
					expectText(t, mustLoad(t, paths...), "f", "01", want)
					expectText(t, mustCompile(t, mustCollect(t, paths...)), "f", "01", want)
				} else {
					_, err := Collect(paths, nil)
					expectError(t, err, want)
				}
				slices.Reverse(paths)
			}
		})
	}
}

func TestTreeGetsItsOwnCopyOrIsRefused(t *testing.T) {
	const own, refused = "f(s=Fault)", "which differ"
	for _, c := range []struct {
		arm, base, included string
		wants               map[string]string
	}{
		{"arm/common/State.ice", "base/common/State.ice", "common/State.ice", map[string]string{
			"arm base": own, ".": own, "base/api/Base.ice": own, "arm base/api base": own,
			"arm/Arm.ice base/api/Base.ice": refused, "arm base/api": refused}},
		{"arm/common/State.ice", "base/common/State.ice", "State.ice", map[string]string{
			"arm base": own, ".": own, "arm base base/common": own}},
		{"arm/State.ice", "base/inc/State.ice", "State.ice", map[string]string{
			"arm base base/inc": own, "base": own, "arm base/api base/inc base/inc": own, "arm base/api base/inc": refused,
			"arm base": `base/api/Base.ice:1: the included file "State.ice" may be base/inc/State.ice or arm/State.ice, ` +
				`which differ in their text or includes; add base/inc to the paths if this tree means its own copy, ` +
				`name base/inc or arm twice among the paths to prefer it for all trees, ` +
				`write #include "../inc/State.ice" or "../../arm/State.ice", or move a stale copy away`}},
		{"arm/State.ice", "base/inc/State.ice", "../inc/State.ice", map[string]string{"arm base": own}},
		{"arm/common/State.ice", "base/include/common/State.ice", "common/State.ice", map[string]string{
			"arm base": "name base/include or arm twice", ".": refused, ". base/include": own, "base": own, "arm base base/include": own}},
		{"arm/inc/State.ice", "base/inc/State.ice", "State.ice", map[string]string{"arm/inc base/api base/inc": own}},
		{"State.ice", "base/inc/State.ice", "State.ice", map[string]string{"State.ice base": refused, "State.ice base base/inc": own}},
	} {
		t.Run(c.base, func(t *testing.T) {
			writeFiles(t, map[string]string{
				c.arm: "enum State { Idle, Running, Fault }", c.base: "enum State { Idle, Fault, Running }",
				"arm/Arm.ice":       "#include \"../" + c.arm + "\"",
				"base/api/Base.ice": "#include <" + c.included + ">\ninterface I { void f(State s); }",
			})
			expectLoads(t, c.wants)
		})
	}
}

func TestNearerStaleCopyDoesNotWin(t *testing.T) {
	writeFiles(t, map[string]string{
		"sdk/S.ice": "enum S { a, current }", "app/old/S.ice": "enum S { a, below }", "other/S.ice": "enum S { a, other }",
		"app/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	expectLoads(t, map[string]string{
		"sdk app": "f(s=current)", "sdk app/Main.ice app/old/S.ice": "f(s=current)",
		"sdk other app/Main.ice": "which differ", "sdk app/Main.ice": "f(s=current)", "app": "f(s=below)",
	})
}

func TestCopiesAreAlikeOnlyWithTheirIncludes(t *testing.T) {
	const types = "#include \"S.ice\"\n"
	for stale, want := range map[string]string{"current": "f(s=current)", "stale": "which differ"} {
		writeFiles(t, map[string]string{
			"sdk/Types.ice": types, "sdk/S.ice": "#include \"Types.ice\"\nenum S { a, current }",
			"app/old/Types.ice": types, "app/old/S.ice": "#include \"Types.ice\"\nenum S { a, " + stale + " }",
			"sdk/Own.ice": "#include <Types.ice>", "app/Main.ice": "#include <Types.ice>\ninterface I { void f(S s); }",
		})
		expectLoads(t, map[string]string{"sdk app": want})
	}
}

func TestNearnessAloneChoosesNoCopy(t *testing.T) {
	const current, refused = "f(s=current)", "which differ"
	for other, wants := range map[string]map[string]string{
		"work/app/old/S.ice": {"sdk work/app": refused, "sdk/slice/S.ice work/app": refused, "sdk/slice sdk/slice work/app": current},
		"work/S.ice":         {"sdk work/app": refused, "sdk/slice sdk/slice work/app": current},
		"work/team/S.ice":    {"sdk/slice work/app work/team": refused, "sdk work": refused, "sdk/slice sdk/slice work": current},
	} {
		t.Run(other, func(t *testing.T) {
			writeFiles(t, map[string]string{
				"sdk/slice/S.ice": "enum S { a, current }", "sdk/slice/Own.ice": "#include <S.ice>", other: "enum S { a, other }",
				"work/app/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
			})
			expectLoads(t, wants)
		})
	}
}

func TestFileWithAnInterfaceIsNotThereForOtherTrees(t *testing.T) {
	writeFiles(t, map[string]string{
		"arm/S.ice": "enum S { a, arm }\ninterface Arm { void g(S s); }", "base/include/S.ice": "enum S { a, own }",
		"base/src/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	expectLoads(t, map[string]string{"arm base": "which differ", "arm base base/include": "f(s=own)"})
}

func TestTreesWithPreferredDirectoriesNeedTheirOwn(t *testing.T) {
	writeFiles(t, map[string]string{
		"arm/inc/S.ice": "enum S { a, arm }", "base/include/S.ice": "enum S { a, own }",
		"base/src/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	expectLoads(t, map[string]string{
		"arm/inc arm/inc base/include base/include base/src": "which differ",
		"arm/inc arm/inc base/include base/include base":     "f(s=own)",
	})
}

func TestCopiesThatDifferOnlyInCommentsAndLayoutAreAlike(t *testing.T) {
	const original = "#define N(x) x\nenum S { a, N(current) }"
	for text, want := range map[string]string{
		"// a copy\n  #define N(x) x /* why */\n\nenum S { a, N(current) }\n\n": "f(s=current)",
		"#define N(x) x\nenum S\n{\n  a,\n  N(current)\n}":                      "f(s=current)",
		"#define N (x) x\nenum S { a, N(current) }":                             "which differ",
		"#define N(x) x enum S { a, N(current) }":                               "which differ",
	} {
		writeFiles(t, map[string]string{
			"sdk/S.ice": original, "sdk/Own.ice": "#include <S.ice>", "vendor/S.ice": text, "vendor/Own.ice": "",
			"app/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
		})
		expectLoads(t, map[string]string{"sdk app vendor": want})
	}
}

func TestOnlyADirectoryInTheIncludingTreeChooses(t *testing.T) {
	writeFiles(t, map[string]string{
		"sdk/slice/S.ice": "enum S { a, sdk }", "work/team/inc/S.ice": "enum S { a, team }", "work/team/inc/Own.ice": "#include <S.ice>",
		"work/app/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	expectLoads(t, map[string]string{"sdk work/app work/team work/team/inc": "which differ", "sdk work work/team/inc": "f(s=team)"})
}

func TestEquallyNearCopiesOfOneLayoutAreRefused(t *testing.T) {
	writeFiles(t, map[string]string{
		"one/S.ice": "enum S { a, one }", "two/one/S.ice": "enum S { a, two }",
		"app/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	expectLoads(t, map[string]string{".": "which differ", ". one two/one": "which differ"})
}

func TestOneLayoutDoesNotOverruleANamedDirectory(t *testing.T) {
	writeFiles(t, map[string]string{
		"sdk/include/S.ice": "enum S { a, sdk }", "app/include/S.ice": "enum S { a, own }",
		"app/src/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	expectLoads(t, map[string]string{
		"sdk/include app": "which differ", "sdk sdk/include app": "which differ", "sdk/include sdk/include app": "f(s=sdk)",
		"sdk app": "f(s=own)", "sdk/include app app/include": "f(s=own)", "sdk/include app/src app/include": "f(s=own)",
	})
}

func TestDirectoryThatOneTreeAddsDoesNotChooseForAnother(t *testing.T) {
	writeFiles(t, map[string]string{
		"arm/include/S.ice": "enum S { a, arm }", "arm/src/Arm.ice": "#include <S.ice>",
		"base/common/S.ice": "enum S { a, own }", "base/src/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	const advice = "add base/common to the paths"
	expectLoads(t, map[string]string{
		"arm arm/include base": advice, ". arm/include": advice,
		"arm arm/include base base/common": "f(s=own)", ". arm/include base/common": "f(s=own)",
	})
}

func TestTreeOutsideTheNamedDirectoriesIsNotToldToAddOne(t *testing.T) {
	writeFiles(t, map[string]string{
		"one/inc/S.ice": "enum S { a, one }", "two/S.ice": "enum S { a, two }", "two/Own.ice": "#include <S.ice>",
		"app/Main.ice": "#include <S.ice>\ninterface I { void f(S s); }",
	})
	expectLoads(t, map[string]string{"one two app": "which differ in their text or includes; name "})
}
