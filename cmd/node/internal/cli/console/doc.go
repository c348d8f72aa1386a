// Package console prepares output for a terminal: it escapes user text, formats values and shows progress.
package console
