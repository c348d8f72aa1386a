package derive

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
)

// stringHash hashes a sequence of strings.
type stringHash struct{ hash.Hash }

func newHash() stringHash { return stringHash{sha256.New()} }

// add hashes strings, which must not contain NUL.
func (t stringHash) add(list ...string) {
	for _, s := range list {
		t.Write([]byte(s))
		t.Write([]byte{0})
	}
}

// String returns the hash so far, as 32 hexadecimal digits.
func (t stringHash) String() string { return hex.EncodeToString(t.Sum(nil)[:16]) }
