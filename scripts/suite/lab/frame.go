package lab

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
)

// Header lengths and protocol numbers of IPv4 over Ethernet (RFC 894, RFC 791).
const (
	etherLength   = 14
	ipv4MinLength = 20
	protocolTCP   = 6
	protocolUDP   = 17
)

// ipv4Bytes returns an IPv4 address in its wire form.
func ipv4Bytes(host string) [4]byte {
	a, err := netip.ParseAddr(host)
	if err != nil || !a.Is4() {
		return [4]byte{}
	}
	return a.As4()
}

// sourceOf returns the IPv4 source address of a frame. It returns false for other frames, such as ARP.
func sourceOf(frame []byte) ([4]byte, bool) {
	if len(frame) < etherLength+ipv4MinLength || binary.BigEndian.Uint16(frame[12:]) != 0x0800 {
		return [4]byte{}, false
	}
	return [4]byte(frame[etherLength+12:]), true
}

// damage changes a random byte of a TCP or UDP payload and recomputes the checksum, so that only the application can
// detect it. It ignores packets of other ports or protocols, empty packets and fragments.
func damage(frame []byte, port uint16) {
	if _, ok := sourceOf(frame); !ok {
		return
	}
	packet := frame[etherLength:]
	header, total := int(packet[0]&0xf)*4, int(binary.BigEndian.Uint16(packet[2:]))
	fragment := binary.BigEndian.Uint16(packet[6:]) & 0x3fff // the more-fragments flag and the fragment offset
	if header < ipv4MinLength || total > len(packet) || header > total || fragment != 0 {
		return
	}
	packet = packet[:total] // short frames are padded
	segment := packet[header:]
	payload, sum := layout(packet[9], segment)
	if payload >= len(segment) || binary.BigEndian.Uint16(segment) != port && binary.BigEndian.Uint16(segment[2:]) != port {
		return
	}
	segment[payload+rand.IntN(len(segment)-payload)] ^= byte(1 + rand.IntN(255))
	field := segment[sum:]
	if packet[9] == protocolUDP && binary.BigEndian.Uint16(field) == 0 {
		return // the sender did not use a checksum
	}
	binary.BigEndian.PutUint16(field, 0)
	binary.BigEndian.PutUint16(field, checksum(packet, segment))
}

// layout returns the offsets of a segment's payload and checksum. For a truncated header or an unknown protocol, the
// payload is empty.
func layout(protocol byte, segment []byte) (payload, sum int) {
	switch {
	case protocol == protocolTCP && len(segment) >= 20:
		return int(segment[12]>>4) * 4, 16
	case protocol == protocolUDP && len(segment) >= 8:
		return 8, 6
	}
	return len(segment), 0
}

// checksum computes the TCP or UDP checksum over the pseudo-header and the segment (RFC 9293, RFC 768).
func checksum(packet, segment []byte) uint16 {
	pseudo := append([]byte(nil), packet[12:20]...)
	pseudo = append(pseudo, 0, packet[9], byte(len(segment)>>8), byte(len(segment)))
	sum := uint32(0)
	for _, part := range [][]byte{pseudo, segment} {
		for i := 0; i < len(part); i += 2 {
			word := uint32(part[i]) << 8
			if i+1 < len(part) {
				word |= uint32(part[i+1])
			}
			sum += word
		}
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	if packet[9] == protocolUDP && sum == 0xffff {
		return 0xffff // in UDP, 0 means no checksum
	}
	return ^uint16(sum)
}
