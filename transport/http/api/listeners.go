package api

// Listeners lists RMR programs that wait for the route manager to connect.
type Listeners struct {
	// Addresses are control addresses, HOST:PORT. In a request the port defaults to 4561.
	Addresses []string `json:"addresses"`
}
