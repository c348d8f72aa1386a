package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

const (
	// maxCallbacks limits the service observers, and the remote loggers.
	maxCallbacks = 64
	// callbackTimeout limits a call to one of them.
	callbackTimeout = 5 * time.Second
)

var errTooManyCallbacks = errors.New("too many callbacks are registered")

// manager implements IceBox::ServiceManager.
type manager struct {
	*Process

	// mu is held while a service starts or stops, and until the observers have been told.
	mu        sync.Mutex
	stopped   map[string]bool
	observers map[string]proto.Proxy // by their string form
}

func newManager(p *Process) *manager {
	return &manager{Process: p, stopped: map[string]bool{}, observers: map[string]proto.Proxy{}}
}

var managerType = newInterface("::IceBox::ServiceManager", map[string]server.Operation[*manager]{
	"shutdown":          {Do: (*manager).shutdown},
	"startService":      {Do: (*manager).startService},
	"stopService":       {Do: (*manager).stopService},
	"isServiceRunning":  {Do: (*manager).isServiceRunning},
	"addObserver":       {Do: (*manager).addObserver},
	"getSliceChecksums": {Do: (*manager).getSliceChecksums, Mode: proto.ModeIdempotent},
})

// service decodes the name of a service of this process.
func (m *manager) service(c *server.Call) (string, error) {
	name := c.In.String()
	err := c.In.Finish()
	if err == nil && m.Services[name] == nil {
		err = &proto.UserException{TypeID: "::IceBox::NoSuchServiceException"}
	}
	return name, err
}

// transition is the start or the stop of a service.
type transition struct {
	stopped bool // the state afterwards
	apply   func(service string) error
	// exception is thrown if the service is already in that state, and callback is the observers' operation.
	exception, callback string
}

func (m *manager) startService(ctx context.Context, c *server.Call) error {
	return m.change(ctx, c, transition{false, m.StartService, "::IceBox::AlreadyStartedException", "servicesStarted"})
}

func (m *manager) stopService(ctx context.Context, c *server.Call) error {
	return m.change(ctx, c, transition{true, m.StopService, "::IceBox::AlreadyStoppedException", "servicesStopped"})
}

func (m *manager) change(ctx context.Context, c *server.Call, t transition) error {
	name, err := m.service(c)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.stopped[name] == t.stopped:
		return &proto.UserException{TypeID: t.exception}
	case t.apply == nil:
		return errors.New("this process cannot start or stop a single service")
	}
	if err := t.apply(name); err != nil {
		return err
	}
	m.stopped[name] = t.stopped
	m.tell(ctx, slices.Collect(maps.Keys(m.observers)), t.callback, []string{name})
	return nil
}

func (m *manager) isServiceRunning(_ context.Context, c *server.Call) error {
	name, err := m.service(c)
	m.mu.Lock()
	defer m.mu.Unlock()
	c.Out = proto.AppendBool(c.Out, !m.stopped[name])
	return err
}

// addObserver registers an observer, and tells it which services are running.
func (m *manager) addObserver(ctx context.Context, c *server.Call) error {
	observer := c.In.Proxy()
	if err := c.In.Finish(); err != nil || observer.IsNull() {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	key := observer.String()
	if _, known := m.observers[key]; known {
		return nil
	} else if len(m.observers) >= maxCallbacks {
		return errTooManyCallbacks
	}
	m.observers[key] = observer
	running := slices.DeleteFunc(slices.Sorted(maps.Keys(m.Services)), func(name string) bool { return m.stopped[name] })
	if len(running) > 0 {
		m.tell(ctx, []string{key}, "servicesStarted", running)
	}
	return nil
}

// tell calls the given observers concurrently. Like IceBox, it removes those that fail.
func (m *manager) tell(ctx context.Context, keys []string, operation string, services []string) {
	errs := make([]error, len(keys))
	var all sync.WaitGroup
	for i, key := range keys {
		observer := m.observers[key]
		all.Go(func() { errs[i] = m.callBack(ctx, &observer, operation, proto.AppendStrings(nil, services)) })
	}
	all.Wait()
	for i, key := range keys {
		if errs[i] != nil {
			delete(m.observers, key)
		}
	}
}

// callBack calls an operation without results. params are in encoding 1.1.
func (p *Process) callBack(ctx context.Context, to *proto.Proxy, operation string, params []byte) error {
	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	b = proto.EndEncapsulation(append(b, params...), start)
	reply, err := p.Caller.Call(ctx, to, operation, proto.ModeNormal, nil, b)
	if err != nil {
		return err
	}
	return reply.Err()
}

func (m *manager) getSliceChecksums(_ context.Context, c *server.Call) error {
	c.Out = proto.AppendStringDict(c.Out, nil)
	return c.In.Finish()
}
