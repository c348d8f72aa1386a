package node

import (
	"bytes"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"testing"

	"floe/cmd/node/internal/cli/command"
)

// The signals go to a child process, in which nothing else catches them. That is a node's state during its stop.
func TestProtectedProcessSurvivesSIGTERMButNotCtrlC(t *testing.T) {
	const inChild = "FLOE_TEST_SIGNALS"
	if os.Getenv(inChild) != "" {
		if err := ProtectProcess(command.Process{Env: os.LookupEnv}); err != nil {
			t.Fatal(err)
		}
		runtime.LockOSThread() // a signal to the calling thread is handled before the call returns
		for _, sent := range []syscall.Signal{syscall.SIGTERM, syscall.SIGTERM, syscall.SIGINT} {
			_ = syscall.Tgkill(os.Getpid(), syscall.Gettid(), sent)
			os.Stdout.WriteString("survived " + sent.String() + "\n")
		}
		return
	}

	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), inChild+"=1")
	out, _ := child.Output() // its end is judged by the output

	if got := bytes.Count(out, []byte("survived terminated")); got != 2 {
		t.Errorf("the process survived %d of 2 SIGTERMs: %q", got, out)
	}
	if bytes.Contains(out, []byte("survived interrupt")) && !signal.Ignored(os.Interrupt) { // as in a background job
		t.Errorf("the process survived Ctrl-C")
	}
}
