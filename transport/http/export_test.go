package http

// NewComplete is fakenode.NewServer. The internal tests cannot import that package, so the external ones set it.
var NewComplete func(Config) *Server
