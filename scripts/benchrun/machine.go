package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
)

// machine describes the hardware and software that a benchmark ran on. It omits the host name.
type machine struct {
	CPU        string  `json:"cpu"`
	Cores      int     `json:"cores"`
	MemoryMB   float64 `json:"memory_mb"`
	Kernel     string  `json:"kernel"`
	Go         string  `json:"go"`
	FileSystem string  `json:"file_system"` // of the servers' data
}

// thisMachine describes the local machine. Values that it cannot determine are "unknown".
func thisMachine(data string) machine {
	m := machine{
		CPU: cpuModel(readText("/proc/cpuinfo")), Cores: runtime.NumCPU(),
		Kernel: firstWord(readText("/proc/sys/kernel/osrelease")),
		Go:     runtime.Version(), FileSystem: fileSystem(data),
	}
	if kb, err := parseStatus(readText("/proc/meminfo"), "MemTotal"); err == nil {
		m.MemoryMB = kb * 1024 / 1e6
	}
	return m
}

func (m machine) String() string {
	return fmt.Sprintf("%d cores of %s with %.0f GB, Linux %s, %s and %s",
		m.Cores, m.CPU, m.MemoryMB/1e3, m.Kernel, m.FileSystem, m.Go)
}

// origin describes the binary, the flags and the machine of this run.
func (b *bench) origin(ctx context.Context) (origin, error) {
	binary, err := os.ReadFile(b.floePath)
	o := origin{Commit: "unknown", Build: fmt.Sprintf("%x", sha256.Sum256(binary)), Settings: b.settings,
		Machine: thisMachine(b.temp)}
	if b.options.floe == "" {
		commit, _ := exec.CommandContext(ctx, "git", "describe", "--always", "--dirty", "--exclude=*").Output()
		o.Commit = firstWord(string(commit)) // unknown outside a clone
	}
	return o, err
}

func readText(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return string(text)
}

func firstWord(text string) string {
	if f := strings.Fields(text); len(f) > 0 {
		return f[0]
	}
	return "unknown"
}

// cpuModel returns the value of the first "model name" line in the text of /proc/cpuinfo.
func cpuModel(cpuinfo string) string {
	for line := range strings.Lines(cpuinfo) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}

// fileSystem returns the type of the file system that holds path, based on its statfs(2) magic number.
func fileSystem(path string) string {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return "unknown"
	}
	names := map[int64]string{0xef53: "ext4", 0x01021994: "tmpfs", 0x58465342: "xfs", 0x9123683e: "btrfs", 0x794c7630: "overlayfs"}
	if name, ok := names[int64(s.Type)]; ok {
		return name
	}
	return fmt.Sprintf("file system %#x", s.Type)
}
