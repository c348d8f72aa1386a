package certs

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/binary"
	"math/big"
	"time"
)

// NotBefore is backdated and has only seconds, so floe records the issue time in the serial number: serialMark, the time in
// Unix nanoseconds, and 8 random bytes. That makes the 20 bytes which RFC 5280 allows.
const serialMark = "floe"

func newSerial(now time.Time) *big.Int {
	var random [8]byte
	rand.Read(random[:]) // never fails
	serial := binary.BigEndian.AppendUint64([]byte(serialMark), uint64(now.UnixNano()))
	return new(big.Int).SetBytes(append(serial, random[:]...))
}

// issuedAt returns the time that floe has recorded in a certificate, or else its NotBefore. It is never before 1970.
func issuedAt(cert *x509.Certificate) time.Time {
	if cert.SerialNumber != nil {
		if rest, marked := bytes.CutPrefix(cert.SerialNumber.Bytes(), []byte(serialMark)); marked && len(rest) == 16 {
			recorded := time.Unix(0, int64(binary.BigEndian.Uint64(rest)))
			if recorded.Add(-backdate).Unix() == cert.NotBefore.Unix() {
				return recorded
			}
		}
	}
	return time.Unix(max(0, cert.NotBefore.Unix()), 0)
}
