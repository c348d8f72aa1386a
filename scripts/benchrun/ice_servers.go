package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/transport/certs"
)

// stormRelease is a release of IceStorm.
type stormRelease struct {
	bin     string // the directory of its programs; empty if they are on the PATH
	version string
}

// findStorm runs "icebox --version", which prints only the version number, on stderr.
func findStorm(bin string) stormRelease {
	r := stormRelease{bin: bin}
	out, _ := exec.Command(r.icebox(), "--version").CombinedOutput()
	r.version = firstWord(string(out))
	return r
}

func (r stormRelease) icebox() string { return filepath.Join(r.bin, "icebox") }

// system returns a system of stock IceStorm servers. They have no message size limit, because IceStorm forwards all
// events that wait for a link in one message, and loses them if the receiver refuses it.
func (r stormRelease) system(name string, properties ...string) system {
	path := os.Getenv("PATH")
	if r.bin != "" {
		path = r.bin + ":" + path
	}
	withSSL := func(files certs.Files) system {
		return r.system(name, slices.Concat(properties, sslProperties(files))...)
	}
	return system{name: name, release: r, withSSL: withSSL, start: func(ctx context.Context, dir string) (*server, error) {
		script := filepath.Join("scripts", "peers", "icestorm")
		args := []string{"PATH=" + path, script, "--until-eof", "--dir", dir, "Ice.MessageSizeMax=0"}
		c, err := startChild("env", append(args, properties...)...)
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
func floe(binary string, flags ...string) system { return floeUnder(nil, binary, flags...) }

// floeUnder is like floe, with a wrapper command that executes the node in its own process.
func floeUnder(wrapper []string, binary string, flags ...string) system {
	withSSL := func(files certs.Files) system {
		ssl := []string{"--ice-tls-ca", files.CA, "--ice-tls-cert", files.Cert, "--ice-tls-key", files.Key}
		return floeUnder(wrapper, binary, slices.Concat(flags, ssl)...)
	}
	return system{name: "floe", withSSL: withSSL, start: func(ctx context.Context, dir string) (*server, error) {
		nodes, err := localNodes(dir, 1, iceSuite)
		if err != nil {
			return nil, err
		}
		n := nodes[0]
		n.id, n.dir = "", dir
		begin := time.Now()
		s, err := startServer(n, slices.Concat(wrapper, n.floeCommand(binary, "--log-level", "warn"), flags))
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
