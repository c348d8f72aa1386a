package main

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/transport/certs"
)

// stormVersion runs "icebox --version", which prints only the version number, on stderr.
func stormVersion() string {
	out, _ := exec.Command("icebox", "--version").CombinedOutput()
	return firstWord(string(out))
}

// iceStorm returns a system of stock IceStorm servers. They have no message size limit, because IceStorm forwards all
// events that wait for a link in one message, and loses them if the receiver refuses it.
func iceStorm(properties ...string) system {
	const name = "IceStorm"
	withSSL := func(files certs.Files) system {
		return iceStorm(slices.Concat(properties, sslProperties(files))...)
	}
	return system{name: name, withSSL: withSSL, start: func(ctx context.Context, dir string) (*server, error) {
		script := filepath.Join("scripts", "peers", "icestorm")
		args := []string{"--until-eof", "--dir", dir, "Ice.MessageSizeMax=0"}
		c, err := startChild(script, append(args, properties...)...)
		if err != nil {
			return nil, err
		}
		c.name = name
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
func floe(binary string, flags ...string) system {
	withSSL := func(files certs.Files) system {
		ssl := []string{"--ice-tls-ca", files.CA, "--ice-tls-cert", files.Cert, "--ice-tls-key", files.Key}
		return floe(binary, slices.Concat(flags, ssl)...)
	}
	return system{name: "floe", withSSL: withSSL, start: func(ctx context.Context, dir string) (*server, error) {
		nodes, err := localNodes(dir, 1, iceSuite)
		if err != nil {
			return nil, err
		}
		n := nodes[0]
		n.id, n.dir = "", dir
		begin := time.Now()
		s, err := startServer(n, slices.Concat(n.floeCommand(binary, "--log-level", "warn"), flags))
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
