package health

import (
	"sync"

	"github.com/hashicorp/go-hclog"
)

// Problems holds a node's current problems by key, and logs each new one. It is safe for concurrent use.
type Problems struct {
	log hclog.Logger
	mu  sync.Mutex
	all map[string]problem
}

type problem struct {
	text  string
	level hclog.Level
}

// NewProblems returns an empty set.
func NewProblems(log hclog.Logger) *Problems { return &Problems{log: log, all: map[string]problem{}} }

// Set records a problem and logs it as a warning. An empty text clears it.
func (p *Problems) Set(key, text string) { p.SetAt(hclog.Warn, key, text) }

// SetAt is Set with a log level.
func (p *Problems) SetAt(level hclog.Level, key, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := (problem{text, level}); text == "" {
		delete(p.all, key)
	} else if p.all[key] != now {
		p.all[key] = now
		p.log.Log(level, "problem", "what", text)
	}
}

// Texts returns a copy of the problems' texts by key.
func (p *Problems) Texts() map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	texts := make(map[string]string, len(p.all))
	for key, problem := range p.all {
		texts[key] = problem.text
	}
	return texts
}
