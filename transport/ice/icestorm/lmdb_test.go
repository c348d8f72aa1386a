package icestorm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/transport/ice/proto"
)

func TestIceStormDBReadsADatabaseOfAnySize(t *testing.T) {
	needs.Tool(t, "icestormdb")
	for _, n := range []int{0, 1, 900} {
		c := &Contents{Instance: "I", Generation: 3, Iteration: 4, Stamp: 5}
		for i := range n { // long keys make the tree deep, and the values take up to three pages
			p, _ := proto.ParseProxy(strings.Repeat("s", 1+i%480) + "@A")
			c.Topics = append(c.Topics, fmt.Sprint(i))
			c.Receivers = append(c.Receivers, Receiver{Topic: c.Topics[i], Proxy: p, QoS: map[string]string{"k": strings.Repeat("v", 9*i)}})
		}
		dir, want := t.TempDir(), c.Export()
		database, err := Database(want)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "data.mdb"), database, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Index(database, []byte(stampKey)) < bytes.Index(database, []byte(positionKey)) { // a page fills from its end
			t.Error("the positions are not sorted by their encoding")
		}
		file := filepath.Join(dir, "export")
		if out, err := exec.Command("icestormdb", "--export", file, "--dbpath", dir).CombinedOutput(); err != nil {
			t.Fatalf("%d topics: %v: %s", n, err, out)
		}
		const header = len(magic) + 4
		if got, _ := os.ReadFile(file); !bytes.HasSuffix(got, want[header:]) {
			t.Errorf("%d topics: icestormdb exports other contents", n)
		}
	}
}

func TestDatabaseRejectsAnInvalidExport(t *testing.T) {
	export := (&Contents{Topics: []string{"a"}}).Export()
	long := bytes.Replace(export, proto.AppendString(nil, stampKey), proto.AppendString(nil, strings.Repeat("k", maxKey)), 1)
	if _, err := Database(long); err == nil {
		t.Error("a long key is accepted")
	}
	for n := range export {
		if _, err := Database(export[:n]); err == nil {
			t.Errorf("%d of %d bytes are accepted", n, len(export))
		}
	}
}

// icestormdb only scans a table, whereas the service also searches and changes it.
func TestTreeCanBeSearchedAndCountsItsPages(t *testing.T) {
	var entries []lmdbEntry
	for i := range 140 {
		entries = append(entries, lmdbEntry{fmt.Appendf(nil, "%0*d", maxKey, i), make([]byte, maxNode-nodeHeader-maxKey+i/139)})
		var f lmdbFile
		tree, seen := f.addTree(entries, 0), lmdbTree{Overflows: uint64(i / 139)}
		var walk func(number int, depth uint16)
		walk = func(number int, depth uint16) {
			page := f[number*pageSize:][:pageSize]
			word := func(at int) int { return int(binary.LittleEndian.Uint16(page[at:])) }
			leaf, count := word(10) == leafPage, (word(12)-pageHeader)/offsetSize
			if leaf {
				seen.Leaves, seen.Depth = seen.Leaves+1, depth
			} else if seen.Branches++; count < 2 {
				t.Fatalf("%d entries: a branch has one node", i+1)
			}
			for j := range count {
				at, want := word(pageHeader+j*offsetSize), entries[seen.Entries].key
				if !leaf && j == 0 {
					want = nil
				}
				if key := page[at+nodeHeader:][:word(at+6)]; !bytes.Equal(key, want) || at%2 != 0 || at < word(14) {
					t.Fatalf("%d entries: page %d has %q at %d, want %q", i+1, number, key, at, want)
				}
				if leaf {
					seen.Entries++
				} else {
					walk(word(at), depth+1)
				}
			}
		}
		walk(int(tree.Root), 1)
		if seen.Root = tree.Root; seen != tree {
			t.Fatalf("the tree is %+v, but is described as %+v", seen, tree)
		}
	}
}
