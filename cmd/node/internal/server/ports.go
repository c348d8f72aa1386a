package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
)

// BusyAddresses returns the listeners of c whose address is in use, each as "--NAME HOST:PORT". c must be valid.
func (c Config) BusyAddresses() []string {
	o, err := readOptions(c)
	if err != nil {
		return nil
	}
	var busy []string
	var opened []io.Closer // kept until the end, to find two listeners with one address
	inUse := func(socket io.Closer, err error) bool {
		if err == nil {
			opened = append(opened, socket)
		}
		return errors.Is(err, syscall.EADDRINUSE)
	}
	for _, name := range ListenerNames {
		seen := map[string]bool{}
		for _, at := range o.addresses(name) {
			if seen[at] { // Ice adapters may share an endpoint
				continue
			}
			seen[at] = true
			hasUDP := name == "peer" || name == "ice"
			if inUse(net.Listen(network("tcp", at), at)) || hasUDP && inUse(net.ListenPacket(network("udp", at), at)) {
				busy = append(busy, "--"+name+" "+at)
			}
		}
	}
	for _, socket := range opened {
		_ = socket.Close()
	}
	return busy
}

// withBusyAddresses replaces the error of one listener whose address is in use by an error that names all such
// listeners. The node must have closed its own sockets.
func withBusyAddresses(err error, c Config) error {
	if !errors.Is(err, syscall.EADDRINUSE) || c.IceBox { // in place of icebox, err names a property and not a flag
		return err
	}
	busy := c.BusyAddresses()
	if len(busy) == 0 {
		return err
	}
	return fmt.Errorf("%w: %s; stop the process that listens there, choose other addresses, "+
		"or shift all default ports, such as with --port-offset 100", syscall.EADDRINUSE, strings.Join(busy, ", "))
}
