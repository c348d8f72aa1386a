package virtual

import (
	"hash/crc32"
	"testing"

	"floe/scripts/floetest/needs"
)

// SampleForRace skips three of four cases of a simulation under the race detector, which makes them ten times as slow. The cases
// run the same goroutines, so a part of them shows the same races. Use it only in a test that also runs under -short: scripts/test
// then runs all cases without the race detector. scripts/soak race runs all with it.
func SampleForRace(t testing.TB) {
	t.Helper()
	if RaceDetector && !needs.Soaking("race") && crc32.ChecksumIEEE([]byte(t.Name()))%4 != 0 {
		t.Skip("the race detector sees only a sample of these cases")
	}
}
