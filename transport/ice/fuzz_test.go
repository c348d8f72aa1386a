package ice

import (
	"context"
	"io"
	"path/filepath"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/server"
)

// FuzzConversation sends arbitrary bytes over one connection to a Face. The seeds are captures of real clients.
func FuzzConversation(f *testing.F) {
	files, _ := filepath.Glob("proto/testdata/*.txt")
	for _, file := range files {
		var sent []byte
		for _, l := range readVector(f, file) {
			if l.fromClient {
				sent = append(sent, l.bytes...)
			}
		}
		f.Add(sent)
	}
	f.Fuzz(func(t *testing.T, sent []byte) { memnet.Test(t, func(t *testing.T) { converse(t, sent) }) })
}

func converse(t *testing.T, sent []byte) {
	g := newGroup(t, "IceStorm", linked...)
	hub := &fakeHub{group: g, news: make(chan struct{}, 1)}
	face, err := New(Config{Node: "n1", Group: g, Hub: hub, Endpoints: []string{"tcp -h 127.0.0.1 -p 10000"},
		Server: server.Config{MessageSizeMax: 1 << 16, FrameTimeout: time.Second, CloseTimeout: time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	l := memnet.Listen(t)
	served := make(chan error, 1)
	go func() { served <- face.Serve(l, server.Transport{Name: "pipe"}) }()
	ours := memnet.Dial(t, l.Addr().String())
	go func() { ours.Write(sent); ours.(*memnet.Conn).CloseWrite() }()
	io.Copy(io.Discard, ours)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := face.Shutdown(ctx); err != nil {
		t.Errorf("shutdown: %v", err)
	}
	if err := <-served; err != nil {
		t.Errorf("serve: %v", err)
	}
}
