package clustertest

// Traffic returns how often one host has addressed another on a layer: calls,
// packets and connections, and for Raft its requests too.
func (n *Network) Traffic(layer Layer, from, to string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.traffic[cut{layer, from, to}]
}

// ResetTraffic sets the counts of Traffic to zero.
func (n *Network) ResetTraffic() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.traffic)
}
