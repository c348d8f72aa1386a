package peers

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// FreePort returns a port that is currently free on host for both TCP and UDP, and never the same one twice. The port
// is below the ephemeral range, so no other socket gets it by chance before it is used or while its user restarts.
func FreePort(t testing.TB, host string) int {
	t.Helper()
	end := firstEphemeralPort()
	for range 200 {
		port := lowestPort + rand.IntN(end-lowestPort)
		if _, again := triedPorts.LoadOrStore(port, true); !again && isFree(host, port) {
			return port
		}
	}
	t.Fatalf("%s: no port that is free for tcp and udp", host)
	return 0
}

// triedPorts holds the ports that FreePort has returned or found in use.
var triedPorts sync.Map

// lowestPort is above floe's default ports.
const lowestPort = 10_200

// firstEphemeralPort returns the start of ip_local_port_range (see ip(7)). If too few ports lie below it, it returns
// 65536, so that ephemeral ports are used too.
func firstEphemeralPort() int {
	first := 0
	b, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err == nil {
		_, err = fmt.Sscan(string(b), &first)
	}
	if err != nil || first < lowestPort+1000 {
		return 1 << 16
	}
	return first
}

func isFree(host string, port int) bool {
	// A child process that is forked meanwhile would inherit the listener, and hold the port until it calls exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	address := net.JoinHostPort(host, strconv.Itoa(port))
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return false
	}
	_ = udp.Close()
	return true
}
