// Package peers runs real Ice programs for floe's tests: the stock icestormadmin, IceStorm and IceGrid registry, and
// publishers and subscribers in C++, Python and JavaScript. Only tests import it.
//
// Every process exits with the test that started it, even if the test binary is killed, because the programs watch
// their stdin. Every wait has a deadline, and a failed test prints the process's output. If a program is not installed,
// the test is skipped. Parallel tests may use this package but, as with t.Fatal, only from the test's own goroutine.
//
// Start reading at [Service], which locates a topic manager, so that the same check can run against IceStorm and floe.
// [MakeManualGraph] and [CheckManualOutcome] are examples.
package peers
