package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// iceStorm returns a system of stock IceStorm servers. They have no message size limit, because IceStorm forwards all
// events that wait for a link in one message, and loses them if the receiver refuses it.
func iceStorm(name string) system {
	return system{name: name, start: func(ctx context.Context, dir string) (*server, error) {
		c, err := startChild(filepath.Join("scripts", "peers", "icestorm"), "--until-eof", "--dir", dir, "Ice.MessageSizeMax=0")
		if err != nil {
			return nil, err
		}
		s := &server{child: c}
		if err := s.readIceStormOutput(ctx); err != nil {
			return nil, errors.Join(err, c.stop())
		}
		return s, nil
	}}
}

// readIceStormOutput reads the manager proxy and pid that scripts/peers/icestorm prints, and waits for "ready".
func (s *server) readIceStormOutput(ctx context.Context) error {
	manager, err := s.waitLine(ctx, "manager")
	if err != nil {
		return err
	}
	pid, err := s.waitLine(ctx, "pid")
	if err != nil {
		return err
	}
	s.manager = strings.TrimPrefix(manager, "manager ")
	if s.pid, err = strconv.Atoi(strings.TrimPrefix(pid, "pid ")); err != nil {
		return err
	}
	_, err = s.waitLine(ctx, "ready")
	return err
}

// floe returns a system of one-node floe clusters that start with the given additional flags.
func floe(binary string, flags ...string) system { return floeUnder(nil, binary, flags...) }

// floeUnder is like floe, with a wrapper command that executes the node in its own process.
func floeUnder(wrapper []string, binary string, flags ...string) system {
	flags = append([]string{"--log-level", "warn"}, flags...)
	return system{name: "floe", start: func(ctx context.Context, dir string) (*server, error) {
		nodes, err := localNodes(dir, 1, iceSuite)
		if err != nil {
			return nil, err
		}
		n := nodes[0]
		n.id, n.dir = "", dir
		begin := time.Now()
		s, err := startServer(n, slices.Concat(wrapper, n.floeCommand(binary, flags...)))
		if err != nil {
			return nil, err
		}
		if err := s.timeStartup(ctx, begin); err != nil {
			return nil, errors.Join(err, s.stop())
		}
		return s, nil
	}}
}

// timeStartup records when floe first replies to an Ice client, and when it later starts to accept changes.
func (s *server) timeStartup(ctx context.Context, begin time.Time) error {
	if err := await(ctx, s.child, ping, s.ice); err != nil {
		return err
	}
	s.timeToReply = time.Since(begin)
	if err := await(ctx, s.child, readyz, s.http); err != nil {
		return err
	}
	s.timeToReady = time.Since(begin)
	return nil
}
