// Package ice38 compares floe with IceStorm 3.8, as clients on another host see them.
//
// Each file in testdata is a session: commands, each followed by "> RESULT" unless the result is "ok". The results were
// recorded from the real IceStorm. scripts/soak ice38 runs each session under the real icebox and under floe, with
// clients of Ice 3.8; with -update it records them again. Otherwise only floe runs, with the installed Ice.
package ice38
