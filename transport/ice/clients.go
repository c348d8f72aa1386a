package ice

import "floe/transport/clients"

// Clients returns the connections that Ice clients have opened to this node.
func (f *Service) Clients() (all []clients.Client) {
	for _, s := range f.servers {
		all = append(all, s.Clients()...)
	}
	return all
}
