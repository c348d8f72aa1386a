package lifecycle

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"floe/cluster/logstore"
)

var validID = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// ValidID reports whether a node may have this id.
func ValidID(id string) bool { return validID.MatchString(id) }

// RandomHex returns n random bytes in hexadecimal.
func RandomHex(n int) string {
	b := make([]byte, n)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// NewUUID returns a random (version 4) UUID.
func NewUUID() string {
	b := make([]byte, 16)
	rand.Read(b) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// incarnationBits is the number of random bits in an incarnation.
const incarnationBits = 20

// NewIncarnation returns a number that is larger than any issued at an earlier log index. Its low bits are random, so
// that concurrent joins get different numbers.
func NewIncarnation(lastIndex uint64) uint64 {
	var b [8]byte
	rand.Read(b[5:]) // never fails
	return (lastIndex+1)<<incarnationBits | binary.BigEndian.Uint64(b[:])&(1<<incarnationBits-1)
}

// MaxIncarnation returns the highest incarnation that a log can have admitted by index. All that are issued from then
// on are higher.
func MaxIncarnation(index uint64) uint64 { return (index+1)<<incarnationBits - 1 }

// IssuedAfter reports whether an incarnation was issued when the leader's log was longer than lastIndex.
func IssuedAfter(incarnation, lastIndex uint64) bool {
	return lastIndex+1 < incarnation>>incarnationBits
}

// IncarnationOf returns the incarnation of a stored identity.
func IncarnationOf(id logstore.Identity) uint64 {
	v, _ := strconv.ParseUint(id.Incarnation, 10, 64) // always valid, because floe wrote it
	return v
}

// ClusterUUID returns the UUID part of a cluster's name. The name is a plain UUID until the cluster is recovered with
// floe recover. It then gains a generation number and a tag, as in "UUID#1-9f3c2a10". Nodes compare the full name, so
// they treat another generation like another cluster. The replicated state and clients see only the UUID.
func ClusterUUID(name string) string {
	uuid, _, _ := strings.Cut(name, "#")
	return uuid
}

// Generation returns how often the named cluster was recovered.
func Generation(name string) uint64 {
	_, suffix, _ := strings.Cut(name, "#")
	number, _, _ := strings.Cut(suffix, "-")
	n, _ := strconv.ParseUint(number, 10, 32) // 0 without a suffix
	return n
}

// RecoveredFrom reports whether later names a later generation of the cluster named earlier.
func RecoveredFrom(earlier, later string) bool {
	return earlier != "" && ClusterUUID(earlier) == ClusterUUID(later) && Generation(later) > Generation(earlier)
}

// RecoveredApart reports whether two names result from different recoveries of the same generation of a cluster.
func RecoveredApart(a, b string) bool {
	return a != b && ClusterUUID(a) == ClusterUUID(b) && Generation(a) == Generation(b)
}

// NextGeneration returns a cluster's name after a recovery. Each surviving node computes the name by itself, and gets
// the same result if its list has the same nodes and the same first node. A sole survivor gets a random tag.
func NextGeneration(name string, survivors []string) string {
	tag := RandomHex(4)
	if len(survivors) > 1 {
		sorted := strings.Join(slices.Sorted(slices.Values(survivors)), ",")
		sum := sha256.Sum256([]byte(name + " " + survivors[0] + " " + sorted))
		tag = hex.EncodeToString(sum[:4])
	}
	return fmt.Sprintf("%s#%d-%s", ClusterUUID(name), Generation(name)+1, tag)
}
