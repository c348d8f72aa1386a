package nats

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics/access"
)

func TestAnswerToAGroupsEventNeedsNoPermissionAndReachesNoClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, fsm.Version10, 0)
		observer := n.as("observer", ">", ">")
		n.do(fsm.SetToken{Token: fsm.Token{Name: "worker", Role: fsm.RoleRead, Hash: fsm.HashToken("worker")}})
		n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Token("worker"), Subscribe: []string{"orders"}}})
		worker := n.connect(`,"auth_token":"worker"`)
		observer.talk("SUB > 1|PING|", "PONG|")
		reply := "$FLOE.ACK." + strings.Repeat("0", 32) + ".6e31"
		worker.talk("PUB "+reply+" 4|+ACK|PING|", "PONG|")
		worker.talk("SUB _INBOX.w.* 1|PUB "+reply+" _INBOX.w.1 4|+ACK|", "MSG _INBOX.w.1 1 0||") // AckSync
		worker.talk("PUB $FLOE.ACK.x 0||", roleViolation("$FLOE.ACK.x"))
		observer.talk("PUB $FLOE.ACK.x 0||PING|", "MSG $FLOE.ACK.x 1 0||PONG|")
	})
}
