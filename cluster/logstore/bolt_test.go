package logstore

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// openCramped opens dir with room for one page more each time. The limit holds for a whole process.
func openCramped(dir string) int {
	for pages := range uint64(6) {
		size := uint64(os.Getpagesize())
		err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: pages * size, Max: 6 * size})
		if err == nil {
			_, err = Open(dir, Config{})
		}
		if is[*CorruptError](err) || !strings.Contains(fmt.Sprint(err), syscall.EFBIG.Error()) {
			fmt.Printf("with room for %d pages: %v", pages, err)
			return 1
		}
	}
	return 0
}

// TestNoRoomForANewDatabase: what the attempt leaves is no damage.
func TestNoRoomForANewDatabase(t *testing.T) {
	dir := t.TempDir()
	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), "LOGSTORE_TEST_CRAMPED="+dir)
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	mustStore(t, open(t, dir, Config{}), entries(1, 1))
}
