package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	headerSize = 14
	// pingRequest is the body of a twoway ice_ping request to IceStorm/TopicManager, laid out as in the Ice manual:
	// request id 1, identity name and category, no facet, operation, mode, empty context, empty 1.1 encapsulation.
	pingRequest = "\x01\x00\x00\x00" + "\x0cTopicManager" + "\x08IceStorm" + "\x00" + "\x08ice_ping" + "\x01" + "\x00" +
		"\x06\x00\x00\x00\x01\x01"
)

// await calls probe every millisecond until it succeeds. It fails after waitTimeout, or as soon as the server exits.
func await(ctx context.Context, server *child, probe func(context.Context, string) error, address string) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for {
		err := probe(ctx, address)
		if err == nil {
			return nil
		}
		select {
		case <-server.done:
			return server.errorWithOutput("exited before it started serving")
		case <-ctx.Done():
			return server.errorWithOutput(fmt.Sprintf("not serving at %s: %v", address, err))
		case <-time.After(time.Millisecond):
		}
	}
}

// readyz returns nil if the floe node at address accepts changes.
func readyz(ctx context.Context, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	request.Close = true
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("/readyz: %s", reply.Status)
	}
	return nil
}

// ping sends an ice_ping to the topic manager. It writes the frame itself, because starting a real Ice client takes
// longer than the server start that is being measured.
func ping(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := readFrame(conn, 3); err != nil { // the server first sends ValidateConnection
		return err
	}
	if _, err := conn.Write(pingFrame()); err != nil {
		return err
	}
	body, err := readFrame(conn, 2)
	if err != nil {
		return err
	}
	if len(body) < 5 || body[4] != 0 {
		return errors.New("ice_ping: reply status is not OK")
	}
	return nil
}

func pingFrame() []byte {
	frame := []byte{'I', 'c', 'e', 'P', 1, 0, 1, 0, 0, 0}
	frame = binary.LittleEndian.AppendUint32(frame, headerSize+uint32(len(pingRequest)))
	return append(frame, pingRequest...)
}

// readFrame reads one small Ice message of the given type and returns its body.
func readFrame(r io.Reader, kind byte) ([]byte, error) {
	var head [headerSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := binary.LittleEndian.Uint32(head[10:])
	if string(head[:4]) != "IceP" || head[8] != kind || size < headerSize || size > 4096 {
		return nil, fmt.Errorf("unexpected Ice message header: % x", head)
	}
	body := make([]byte, size-headerSize)
	_, err := io.ReadFull(r, body)
	return body, err
}
