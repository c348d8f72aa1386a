// Package floetest runs the floe binary as child processes. Only tests import it. Start reading at [Node] and
// [Cluster].
//
// A package that uses it calls [Main] from TestMain, which builds the binary once. Each node has its own loopback
// address and uses floe's default ports, so tests can run in parallel and a node can restart at a new address. Every
// wait has a deadline, and a failed test prints the logs of its nodes. All processes exit with the test, even if the
// test binary is killed. Like t.Fatal, functions that can fail the test must be called from the test's goroutine.
package floetest
