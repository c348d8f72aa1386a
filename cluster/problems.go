package cluster

import (
	"maps"
	"sync"

	"github.com/hashicorp/go-hclog"
)

// problems holds what is wrong with a node, by key, and logs each change.
type problems struct {
	log hclog.Logger
	mu  sync.Mutex
	all map[string]problem
}

type problem struct {
	text  string
	level hclog.Level
}

// set notes what is wrong for Status; an empty text takes it back.
func (p *problems) set(key, text string) { p.setAt(hclog.Warn, key, text) }

// setAt is set with a log level.
func (p *problems) setAt(level hclog.Level, key, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := (problem{text, level}); text == "" {
		delete(p.all, key)
	} else if p.all[key] != now {
		p.all[key] = now
		p.log.Log(level, "problem", "what", text)
	}
}

func (p *problems) current() map[string]problem {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.all)
}
