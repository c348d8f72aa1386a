// Package frames helps tests that exchange raw Ice messages and RMR frames.
package frames

import (
	"encoding/binary"
	"errors"
	"net"
	"testing"
	"time"

	"floe/transport/ice/proto"
)

// DecompressIce returns the uncompressed form of an Ice message.
func DecompressIce(t testing.TB, message []byte) []byte {
	t.Helper()
	if message[9] != proto.CompressionBzip2 {
		return message
	}
	body, err := proto.Decompress(message[proto.HeaderSize:], proto.DefaultMaxSize)
	if err != nil {
		t.Fatal(err)
	}
	header := proto.Header{Type: proto.MessageType(message[8]), Size: proto.HeaderSize + len(body)}
	return append(proto.AppendHeader(nil, header), body...)
}

// PatchRMR writes n into an RMR frame, and returns the frame. Fields are little endian before byte 50, and big endian
// from there.
func PatchRMR(frame []byte, at int, n uint32) []byte {
	if at < 50 {
		binary.LittleEndian.PutUint32(frame[at:], n)
	} else {
		binary.BigEndian.PutUint32(frame[at:], n)
	}
	return frame
}

// ExpectClosed waits until the peer closes the connection.
func ExpectClosed(t testing.TB, nc net.Conn) {
	t.Helper()
	_ = nc.SetReadDeadline(time.Now().Add(time.Minute))
	_, err := nc.Read(make([]byte, 1))
	failure, isNetError := errors.AsType[net.Error](err)
	timedOut := isNetError && failure.Timeout()
	if err == nil || timedOut {
		t.Fatal("the connection is still open:", err)
	}
}
