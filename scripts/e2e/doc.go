// Package e2e holds the end-to-end tests of the built binary, in a package for each protocol or promise. Nodes
// run as processes (scripts/floetest) and are driven by real clients (scripts/peers). Start reading at
// internal/harness, which has the shared helpers.
//
// Tests wait for conditions with a deadline instead of sleeping, and are never retried. A failed test prints the logs
// of its nodes and clients. FLOE_TEST_BINARY=/path/to/floe tests a prebuilt binary, such as one built with -race.
package e2e
