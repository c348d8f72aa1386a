// Package executable writes programs that the same process goes on to run.
package executable

import (
	"os"
	"syscall"
)

// Write creates an executable file. It holds off forks, because a child would inherit the open file until its exec, and
// running the program meanwhile fails with "text file busy".
func Write(path string, content []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, content, 0o755)
}
