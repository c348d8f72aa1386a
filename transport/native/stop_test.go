package native

import (
	"context"
	"io"
	"testing"

	"floe/scripts/floetest/virtual"
)

func TestStoppedFollowerEndsAfterItsBacklog(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t)
		n := newNet(t, g).start("n1")
		f, err := n.Follow(t.Context(), []string{"a", "*"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		publish := func(name string) {
			if err := n.PublishSubject(t.Context(), name, Message{}); err != nil {
				t.Fatal(err)
			}
		}
		polling, cancel := context.WithCancel(t.Context())
		cancel()
		var subjects []string
		readAll := func() error {
			for {
				line, err := f.Next(polling)
				if err != nil {
					return err
				}
				subjects = append(subjects, line.Event.Subject)
			}
		}
		publish("a")
		same(t, "before the stop", readAll(), context.Canceled.Error())
		publish("b")
		same(t, "total", f.Stop(), "2")
		publish("late")
		same(t, "after the stop", readAll(), io.EOF.Error())
		same(t, "subjects", subjects, "[a b]")
	})
}
