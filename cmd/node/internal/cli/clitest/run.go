package clitest

import (
	"context"
	"maps"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest"
	"floe/scripts/floetest/syncbuf"
)

// Runner returns a function that runs floe with a state directory, and fails unless it ends with the given code.
func Runner(t *testing.T, address, state string) func(code int, stdin string, args ...string) (stdout, stderr string) {
	env := func(name string) (string, bool) {
		value, set := map[string]string{"XDG_STATE_HOME": state}[name]
		return value, set
	}
	return func(code int, stdin string, args ...string) (string, string) {
		t.Helper()
		var out, errs syncbuf.Buffer
		args = append(args, "--addr", address, "--timeout", "1m")
		std := command.Process{In: strings.NewReader(stdin), Out: &out, Err: &errs, Env: env}
		if got := Run(t.Context(), args, std); got != code {
			t.Fatalf("%v: exit %d, want %d: %.500s%s", args, got, code, out.String(), errs.String())
		}
		return out.String(), errs.String()
	}
}

// LastWord returns the last word of a text that ends with a line break.
func LastWord(text string) string { return text[strings.LastIndex(text, " ")+1 : len(text)-1] }

// RunPrinted runs the undo command in stderr as it is.
func RunPrinted(t *testing.T, stderr string) string {
	t.Helper()
	_, line, _ := strings.Cut(stderr, "to undo: floe ")
	if !strings.Contains(line, " --addr ") {
		t.Fatalf("the undo names no cluster: %s", stderr)
	}
	var out syncbuf.Buffer
	env := func(name string) (string, bool) {
		value, set := map[string]string{"FLOE_TIMEOUT": "1m"}[name]
		return value, set
	}
	std := command.Process{In: strings.NewReader(""), Out: &out, Err: &out, Env: env}
	if code := Run(t.Context(), strings.Fields(line), std); code != 0 {
		t.Fatalf("%s: exit %d: %.500s", line, code, out.String())
	}
	return out.String()
}

// RunCancelled runs one command line in this process, with a cancelled context so that it cannot block.
func RunCancelled(t *testing.T, env map[string]string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return RunContext(ctx, env, args...)
}

// RunPatiently is like RunCancelled, for commands that contact a node.
func RunPatiently(t *testing.T, env map[string]string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	patient := map[string]string{"FLOE_TIMEOUT": floetest.Patience.String()}
	maps.Copy(patient, env)
	return RunContext(t.Context(), patient, args...)
}

// RunContext runs one command line in this process, with the environment env and no input.
func RunContext(ctx context.Context, env map[string]string, args ...string) (code int, stdout, stderr string) {
	var out, errs syncbuf.Buffer // Raft does not wait for its connection handlers, which may log after a node has stopped
	lookup := func(name string) (string, bool) {
		v, found := env[name]
		return v, found
	}
	var all []string
	for name, v := range env {
		all = append(all, name+"="+v)
	}
	std := command.Process{In: strings.NewReader(""), Out: &out, Err: &errs, Env: lookup, Environ: all}
	code = Run(ctx, args, std)
	return code, out.String(), errs.String()
}

// RunAt runs one command line against a node.
func RunAt(address string, args ...string) (code int, stdout, stderr string) {
	var out, errs syncbuf.Buffer
	std := command.Process{In: strings.NewReader(""), Out: &out, Err: &errs, Env: PatientEnv}
	code = Run(context.Background(), append(args, "--addr", address), std)
	return code, out.String(), errs.String()
}

// MustRun is like RunAt, but fails the test unless the command succeeds.
func MustRun(t *testing.T, address string, args ...string) (stdout, stderr string) {
	t.Helper()
	code, stdout, stderr := RunAt(address, args...)
	if code != 0 {
		t.Fatalf("floe %q: exit code = %d, want 0: %s", args, code, stderr)
	}
	return stdout, stderr
}

// Process returns a process with the table of commands and no streams. Each item of environ is NAME=VALUE.
func Process(environ ...string) command.Process {
	lookup := func(name string) (string, bool) {
		for _, variable := range environ {
			if text, found := strings.CutPrefix(variable, name+"="); found {
				return text, true
			}
		}
		return "", false
	}
	return command.Process{Env: lookup, Environ: environ, Commands: program.Commands}
}

// NoEnv is an empty environment.
func NoEnv(string) (string, bool) { return "", false }

// PatientEnv is an environment that raises the commands' timeout, so that they succeed on a busy machine.
func PatientEnv(name string) (string, bool) {
	if name == "FLOE_TIMEOUT" {
		return floetest.Patience.String(), true
	}
	return "", false
}
