package node

import (
	"net"
	"strconv"
	"strings"
)

// maxPortOffset keeps the highest default port, that of Ice, within 65535.
const maxPortOffset = 65535 - 10000

// shiftPorts adds offset to each port in the value of a listener flag. It leaves "off" and port 0 as they are.
func shiftPorts(listener string, offset int) string {
	addresses := strings.Split(listener, ",")
	for i, at := range addresses {
		host, text, _ := net.SplitHostPort(at)
		if port, _ := strconv.Atoi(text); port > 0 {
			addresses[i] = net.JoinHostPort(host, strconv.Itoa(port+offset))
		}
	}
	return strings.Join(addresses, ",")
}
