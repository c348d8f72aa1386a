// Command floe is a highly available replacement for ZeroC IceStorm and the O-RAN
// route manager. One binary is both the server (floe start) and its client.
package main

import "floe/cmd/node/internal/cli"

// version is set by the linker for releases (-X main.version=...).
var version = ""

func main() { cli.Main(version) }
