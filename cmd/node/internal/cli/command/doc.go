// Package command defines what every command uses. A [Spec] is a row of the table of commands. It runs with a [Call],
// which holds its arguments, in a [Session], which holds the HTTP client and prints results. A [Flow] makes a change
// that may need the user's consent.
package command
