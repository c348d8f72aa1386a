package lab

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"floe/scripts/floetest/linux"
)

// volumePortOffset moves the clients' ports of a node that runs before its volume is mounted. The workloads would
// otherwise use a cluster that is bound to be lost.
const volumePortOffset = 100

// StartBeforeVolume takes the data of a stopped node away, and starts it on an empty directory at the same path. If alone
// is set, it gets no --join. [Node.ReturnVolume] undoes this.
func (n *Node) StartBeforeVolume(alone bool) (err error) {
	n.volume, err = checksumsOf(n.Data())
	if err != nil {
		return err
	}
	if err := errors.Join(os.Rename(n.Data(), n.aside()), os.Mkdir(n.Data(), 0o700)); err != nil {
		return err
	}

	next := startup{flags: []string{"--port-offset", strconv.Itoa(volumePortOffset)}}
	if !slices.Contains(n.addressFlags(), "--peer") {
		next.flags = append(next.flags, "--peer", fmt.Sprintf(":%d", PeerPort))
	}
	if n.lab.NATS {
		next.flags = append(next.flags, "--nats", "off")
	}
	if alone {
		next.join = []string{}
	}
	n.prepare(next)
	return n.Start()
}

// StatusBeforeVolume returns the status of the process that [Node.StartBeforeVolume] has started.
func (n *Node) StatusBeforeVolume(ctx context.Context) (Status, error) {
	return n.statusAt(ctx, fmt.Sprintf("%s:%d", n.Host, HTTPPort+volumePortOffset))
}

// MountVolume mounts the node's data over the directory on which [Node.StartBeforeVolume] has started it.
func (n *Node) MountVolume() error { return linux.Bind(n.aside(), n.Data()) }

// ReturnVolume kills the node, and puts its data back in place of the other directory. It returns the files of that data
// that were changed, added or removed meanwhile.
func (n *Node) ReturnVolume() (changed []string, err error) {
	if err := n.Kill(); err != nil {
		return nil, err
	}
	if mounted(n.Data()) {
		if err := unmount(n.Data()); err != nil {
			return nil, err
		}
	}

	now, err := checksumsOf(n.aside())
	return n.volume.differences(now), errors.Join(err, n.SwapData(), n.DropAside())
}

// checksums maps the files of a directory tree to the checksums of their content.
type checksums map[string][sha256.Size]byte

func checksumsOf(dir string) (checksums, error) {
	sums := checksums{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		sums[name] = sha256.Sum256(content)
		return err
	})
	return sums, err
}

// differences returns the sorted names of the files that differ, or that only one side has.
func (c checksums) differences(other checksums) []string {
	all := maps.Clone(c)
	maps.Copy(all, other)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return c[name] == other[name] })
}
