package nbi

// LargeBodies returns the number of large bodies being read.
func (s *Server) LargeBodies() int { return len(s.large) }
