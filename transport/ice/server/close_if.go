package server

// CloseIf has [Server.CloseOutdated] close the connection of an inline request once outdated reports true. key names the
// condition within that connection. outdated must be safe for concurrent use.
func (r *Request) CloseIf(key string, outdated func() bool) {
	if r.conn != nil {
		r.conn.conditions.Store(key, outdated)
	}
}

// HasCloseIf reports whether the request's connection has a condition with that key.
func (r *Request) HasCloseIf(key string) (found bool) {
	if r.conn != nil {
		_, found = r.conn.conditions.Load(key)
	}
	return found
}

// CloseOutdated gracefully closes the connections for which a function of [Request.CloseIf] reports true.
func (s *Server) CloseOutdated() {
	for _, ln := range s.all() {
		ln.each(func(c *conn) {
			for _, outdated := range c.conditions.Range {
				if outdated.(func() bool)() {
					c.close()
				}
			}
		})
	}
}
