// Package clitest runs command lines, nodes and scripts for the tests of package cli and of the packages below it. A
// package's TestMain must call [Main].
package clitest
