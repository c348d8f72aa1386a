// Package debian holds the files that scripts/package adds to the binary in the Debian package: the systemd unit, the
// configuration and the maintainer scripts. The tests, starting at package_test.go, install the package in a container
// that boots systemd.
package debian
