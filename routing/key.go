package routing

import (
	"cmp"
	"fmt"
)

// Limits of a state and of a single record. The record limits are what unmodified RMR reads without loss.
const (
	// MaxEntries is the maximum number of entries in a table.
	MaxEntries = 1_000_000
	// MaxPerKey is the maximum number of entries, each with different senders, for one key.
	MaxPerKey = 4096
	// MaxMEIDs is the maximum number of MEIDs in a map.
	MaxMEIDs = 4_000_000
	// MaxGroups is the maximum number of round-robin groups in an entry.
	MaxGroups = 64
	// MaxMembers is the maximum number of endpoints in a group.
	MaxMembers = 32
	// MaxSenders is the maximum number of senders in an entry.
	MaxSenders = 126
	// MaxMEID is the maximum length of an MEID in bytes, set by the size of its field in the message header.
	MaxMEID = 31
	// MaxEndpoint is the maximum length of an endpoint in bytes.
	MaxEndpoint = 511
	// MaxRecordMEIDs is the maximum number of MEIDs that floe writes in one record. RMR reads 127 and silently drops
	// the rest.
	MaxRecordMEIDs = 100
)

// AnySubID is the subscription id of a message that has none. An entry with AnySubID is the fallback for all
// subscription ids of its type.
const AnySubID int32 = -1

// Key is the lookup key of a route table.
type Key struct {
	MType int32 // message type
	SubID int32 // subscription id, AnySubID for none
}

// String returns the key as MTYPE/SUBID.
func (k Key) String() string { return fmt.Sprintf("%d/%d", k.MType, k.SubID) }

// Compare orders keys by type, then by subscription id.
func (k Key) Compare(o Key) int {
	if k.MType != o.MType {
		return cmp.Compare(k.MType, o.MType)
	}
	return cmp.Compare(k.SubID, o.SubID)
}

func (k Key) packed() uint64 { return uint64(uint32(k.MType))<<32 | uint64(uint32(k.SubID)) }

func unpack(p uint64) Key { return Key{MType: int32(p >> 32), SubID: int32(uint32(p))} }

// reserved reports whether RMR reserves the message type for its own use.
func (k Key) reserved() bool { return k.MType >= 0 && k.MType <= 99 }
