package lab

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// ErrNoClock means that this lab cannot change the nodes' clocks.
var ErrNoClock = errors.New("clock faults need root, amd64 and a lab with clocks")

// ClocksSupported reports whether this machine can give a process its own wall clock.
func ClocksSupported() bool { return runtime.GOARCH == "amd64" && os.Geteuid() == 0 }

// A program reads the time with clock_gettime, a function in the vDSO that the kernel maps into each process (vdso(7)).
// clockCode overwrites that function. It makes the real system call and then adjusts the wall clock, and no other
// clock, by the two values stored after the code. The binary is unmodified, and no other process is affected.
//
//	mov    eax, 228            clock_gettime
//	syscall
//	test   edi, edi            CLOCK_REALTIME is 0
//	jnz    done
//	mov    rdx, [rip+drift]    one atomic load: start time in the upper half, rate in the lower
//	mov    rcx, rdx
//	shr    rcx, 32
//	mov    rax, [rsi]          timespec.tv_sec
//	sub    rax, rcx
//	imul   rax, rax, 1000000000
//	add    rax, [rsi+8]        timespec.tv_nsec
//	movsxd rdx, edx
//	imul   rax, rdx
//	sar    rax, 10             accumulated drift in nanoseconds
//	add    rax, [rsi+8]
//	cqo
//	mov    ecx, 1000000000
//	idiv   rcx
//	test   rdx, rdx
//	jns    store
//	add    rdx, rcx            a remainder is never negative in a timespec
//	dec    rax
//	store:
//	mov    [rsi+8], rdx
//	add    rax, [rip+seconds]
//	add    [rsi], rax
//	xor    eax, eax
//	done: ret
//	nop
//	seconds, drift: eight bytes each
var clockCode = []byte{
	0xb8, 0xe4, 0, 0, 0,
	0x0f, 0x05,
	0x85, 0xff,
	0x75, 0x53,
	0x48, 0x8b, 0x15, 0x56, 0, 0, 0,
	0x48, 0x89, 0xd1,
	0x48, 0xc1, 0xe9, 0x20,
	0x48, 0x8b, 0x06,
	0x48, 0x29, 0xc8,
	0x48, 0x69, 0xc0, 0, 0xca, 0x9a, 0x3b,
	0x48, 0x03, 0x46, 0x08,
	0x48, 0x63, 0xd2,
	0x48, 0x0f, 0xaf, 0xc2,
	0x48, 0xc1, 0xf8, 0x0a,
	0x48, 0x03, 0x46, 0x08,
	0x48, 0x99,
	0xb9, 0, 0xca, 0x9a, 0x3b,
	0x48, 0xf7, 0xf9,
	0x48, 0x85, 0xd2,
	0x79, 0x06,
	0x48, 0x01, 0xca,
	0x48, 0xff, 0xc8,
	0x48, 0x89, 0x56, 0x08,
	0x48, 0x03, 0x05, 0x07, 0, 0, 0,
	0x48, 0x01, 0x06,
	0x31, 0xc0,
	0xc3,
	0x90,
}

// The offsets of the two values from the start of the function, and the total number of bytes overwritten.
var (
	secondsAt = uint64(len(clockCode))
	driftAt   = secondsAt + 8
	clockSize = driftAt + 8
)

// Drift describes a wall clock that has run Percent too fast since the Unix time Since. Negative means slow.
type Drift struct {
	Percent int   `json:"percent"`
	Since   int64 `json:"since"`
}

// word encodes the drift as clockCode reads it.
func (d Drift) word() uint64 {
	if d.Percent == 0 {
		return 0
	}
	return uint64(d.Since)<<32 | uint64(uint32(int32(d.Percent*1024/100)))
}

// SetClock offsets the node's wall clock from the machine's, in whole seconds. The offset survives restarts; 0 removes
// it.
func (n *Node) SetClock(offset time.Duration) error {
	if !n.lab.Clocks {
		return ErrNoClock
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.update(func() { n.Offset = offset })
	return n.applyClock()
}

// SetDrift makes the node's wall clock run fast by percent from now on, or slow if percent is negative. The drift
// survives restarts. A percent of 0 removes it, including the error that has accumulated.
func (n *Node) SetDrift(percent int) error {
	if !n.lab.Clocks {
		return ErrNoClock
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.update(func() { n.Drift = Drift{percent, time.Now().Unix()} })
	return n.applyClock()
}

// applyClock writes the node's offset and drift to its process, if one is running, and saves the lab's state.
func (n *Node) applyClock() error {
	if n.Process.alive() {
		if err := n.Process.setClock(n.Offset, n.Drift); err != nil {
			return fmt.Errorf("clock of %s: %w", n.Name, err)
		}
	}
	return n.lab.save()
}

// installClock writes clockCode into a process that is stopped at its first instruction.
func (p process) installClock() error {
	at, size, err := p.clockFunction()
	if err != nil {
		return err
	}
	if size < clockSize {
		return fmt.Errorf("clock_gettime has %d bytes here, %d are needed", size, clockSize)
	}
	return p.poke(at, clockCode)
}

// setClock writes the offset and the drift. Each is an aligned 8-byte word, so each changes atomically.
func (p process) setClock(offset time.Duration, drift Drift) error {
	at, _, err := p.clockFunction()
	if err != nil {
		return err
	}
	if there, err := p.peek(at, len(clockCode)); err != nil || !bytes.Equal(there, clockCode) {
		return errors.Join(errors.New("the process's clock_gettime is not the installed replacement"), err)
	}
	seconds := binary.LittleEndian.AppendUint64(nil, uint64(offset/time.Second))
	return errors.Join(p.poke(at+secondsAt, seconds),
		p.poke(at+driftAt, binary.LittleEndian.AppendUint64(nil, drift.word())))
}

func (p process) poke(at uint64, b []byte) error {
	f, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.PID), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(b, int64(at))
	return err
}

func (p process) peek(at uint64, count int) ([]byte, error) {
	f, err := os.Open(fmt.Sprintf("/proc/%d/mem", p.PID))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, count)
	_, err = f.ReadAt(b, int64(at))
	return b, err
}

// clockFunction returns the address and the size of clock_gettime in the process.
func (p process) clockFunction() (at, size uint64, err error) {
	from, to, err := p.vdso()
	if err != nil {
		return 0, 0, err
	}
	image, err := p.peek(from, int(to-from))
	if err != nil {
		return 0, 0, err
	}
	parsed, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return 0, 0, fmt.Errorf("vdso: %w", err)
	}
	symbols, err := parsed.DynamicSymbols()
	for _, s := range symbols {
		if s.Name == "__vdso_clock_gettime" {
			return from + s.Value, s.Size, nil
		}
	}
	return 0, 0, errors.Join(errors.New("vdso without clock_gettime"), err)
}

// vdso returns the addresses of the process's vdso (proc_pid_maps(5)).
func (p process) vdso() (from, to uint64, err error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.PID))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if !strings.HasSuffix(strings.TrimSpace(line), "[vdso]") {
			continue
		}
		low, rest, _ := strings.Cut(line, "-")
		high, _, _ := strings.Cut(rest, " ")
		from, err := strconv.ParseUint(low, 16, 64)
		to, err2 := strconv.ParseUint(high, 16, 64)
		return from, to, errors.Join(err, err2)
	}
	return 0, 0, fmt.Errorf("process %d has no vdso", p.PID)
}

// release waits until a process that was started under ptrace(2) stops at its first instruction, calls before, and
// detaches. It must run on the thread that started the process.
func release(pid int, before func(process) error) error {
	var status unix.WaitStatus
	if _, err := unix.Wait4(pid, &status, 0, nil); err != nil {
		return fmt.Errorf("wait for the first instruction: %w", err)
	}
	if !status.Stopped() {
		return fmt.Errorf("the process exited before its first instruction: status %#x", int(status))
	}
	err := before(find(pid))
	return errors.Join(err, unix.PtraceDetach(pid))
}
