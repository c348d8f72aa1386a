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
			"arm/Arm.ice base/api/Base.ice": own, "arm base/api": refused}},
		{"arm/common/State.ice", "base/common/State.ice", "State.ice", map[string]string{
			"arm base": own, ".": own, "arm base base/common": own}},
		{"arm/State.ice", "base/inc/State.ice", "State.ice", map[string]string{
			"arm base base/inc": own, "base": own,
			"arm base": `base/api/Base.ice:1: the included file "State.ice" may be base/inc/State.ice or arm/State.ice, ` +
				`which differ in their text or includes; if the first is right, add base/inc to the paths; ` +
				`otherwise write #include "../inc/State.ice" or "../../arm/State.ice", or move a stale copy away`}},
		{"arm/State.ice", "base/inc/State.ice", "../inc/State.ice", map[string]string{"arm base": own}},
		{"arm/common/State.ice", "base/include/common/State.ice", "common/State.ice", map[string]string{
			"arm base": "add base/include to the paths", ".": own, "base": own, "arm base base/include": own}},
		{"arm/inc/State.ice", "base/inc/State.ice", "State.ice", map[string]string{"arm/inc base/api base/inc": own}},
		{"State.ice", "base/inc/State.ice", "State.ice", map[string]string{"State.ice base": own, "State.ice base base/inc": own}},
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
		"sdk other app/Main.ice": "includes; write #include", "sdk app/Main.ice": "f(s=current)", "app": "f(s=below)",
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
