//go:build race

package virtual

// RaceDetector reports whether this is a build with the race detector.
const RaceDetector = true
