package ice

import "floe/transport/clients"

// Clients returns the connections that Ice clients have opened to this node.
func (svc *Service) Clients() (all []clients.Client) {
	for _, s := range svc.servers {
		all = append(all, s.Clients()...)
	}
	return all
}
