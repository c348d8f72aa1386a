package node

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
)

// daemonOptions are the options with which icebox detaches from its caller.
type daemonOptions struct {
	detach, keepOutput, keepDir bool
	pidFile                     string
}

// cutDaemonOptions removes --daemon, --noclose, --nochdir and --pidfile from an icebox command line.
func cutDaemonOptions(args []string) (o daemonOptions, rest []string, err error) {
	for i := 0; i < len(args); i++ {
		switch name, value, assigned := strings.Cut(args[i], "="); {
		case args[i] == "--daemon":
			o.detach = true
		case args[i] == "--noclose":
			o.keepOutput = true
		case args[i] == "--nochdir":
			o.keepDir = true
		case name == "--pidfile":
			if !assigned && i+1 < len(args) {
				i++
				value = args[i]
			}
			if o.pidFile = value; value == "" || strings.HasPrefix(value, "--") {
				return o, nil, command.Usagef("--pidfile needs a file")
			}
		default:
			rest = append(rest, args[i])
		}
	}
	if !o.detach && (o.keepOutput || o.pidFile != "") {
		return o, nil, command.Usagef("--noclose and --pidfile need --daemon")
	}
	return o, rest, nil
}

// start runs floe with args in a new session, and returns once it is ready. A Go process cannot fork, so the daemon is
// a second process, which reports to this one as it would to systemd.
func (o daemonOptions) start(args []string, std command.Process) error {
	dir, err := os.MkdirTemp("", "floe-daemon-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	socket, err := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	if err != nil {
		return err
	}
	defer socket.Close()
	cmd, err := o.command(args, std)
	if err != nil {
		return err
	}
	cmd.Env = append(cmd.Env, notifySocketEnv+"="+socket.LocalAddr().String())
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := awaitDaemon(cmd, socket); err != nil || o.pidFile == "" {
		return err
	}
	path := o.pidFile
	if !filepath.IsAbs(path) { // like icebox, relative to the daemon's working directory
		path = filepath.Join(cmd.Dir, path)
	}
	if err := os.WriteFile(path, []byte(strconv.Itoa(cmd.Process.Pid)+"\n"), 0o644); err != nil {
		console.Fprintf(std.Err, "warning: --pidfile: %v\n", err) // icebox also keeps running
	}
	return nil
}

// command prepares the daemon. As in icebox, the configuration files are found before the working directory changes.
func (o daemonOptions) command(args []string, std command.Process) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self, args...)
	cmd.Env, cmd.SysProcAttr = slices.Clone(std.Environ), &syscall.SysProcAttr{Setsid: true}
	if o.keepOutput {
		cmd.Stdout, cmd.Stderr = std.Out, std.Err
	}
	if !o.keepDir {
		cmd.Dir = "/"
		makeAbsolute(cmd.Args, "--Ice.Config=")
		makeAbsolute(cmd.Env, "ICE_CONFIG=")
	}
	return cmd, nil
}

// makeAbsolute rewrites the words that consist of prefix and a list of existing files.
func makeAbsolute(words []string, prefix string) {
	for i, word := range words {
		list, found := strings.CutPrefix(word, prefix)
		if !found {
			continue
		}
		files := strings.Split(list, ",")
		for j, file := range files {
			if path, err := filepath.Abs(strings.TrimSpace(file)); err == nil && file != "" && exists(path) {
				files[j] = path
			}
		}
		words[i] = prefix + strings.Join(files, ",")
	}
}

// awaitDaemon waits until the daemon is ready, or returns the reason why it exited.
func awaitDaemon(cmd *exec.Cmd, socket net.PacketConn) error {
	const exited = "EXITED=1"
	result := make(chan error, 1)
	go func() {
		result <- cmd.Wait()
		// This arrives after the daemon's last notification. It fails if the daemon exits after it was ready.
		_, _ = socket.WriteTo([]byte(exited), socket.LocalAddr())
	}()
	reason := "run it without --daemon to see why"
	for buf := make([]byte, 64<<10); ; {
		n, _, err := socket.ReadFrom(buf)
		if err != nil {
			return errors.Join(err, cmd.Process.Kill())
		}
		for line := range strings.SplitSeq(string(buf[:n]), "\n") {
			if text, is := strings.CutPrefix(line, statusAssignment("")); is {
				reason = text
			} else if line == "READY=1" {
				return nil
			} else if line == exited {
				return fmt.Errorf("the daemon did not start (%v): %s", <-result, reason)
			}
		}
	}
}
