package security

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/tokenrequest"
	"floe/fsm"
	"floe/transport/http/api"
)

// requestAdministrator creates a token through the directory of --data. If the node runs, it waits for the commit.
func requestAdministrator(ctx context.Context, s *command.Session, c *command.Call, name string) (api.Token, error) {
	var random [32]byte
	rand.Read(random[:]) // never fails
	secret := "floe-" + base64.RawURLEncoding.EncodeToString(random[:])
	dir, now := c.Text("data"), time.Now().UTC()
	token := fsm.Token{Name: name, Role: fsm.RoleCluster, Hash: fsm.HashToken(secret), Made: now.UnixNano()}

	id, _ := logstore.ReadIdentity(dir) // tryOnStoppedNode judges a directory without a readable identity
	if id.State == logstore.Left || id.State == logstore.Removed {
		return api.Token{}, fmt.Errorf("node %s is no longer a member of its cluster, so it cannot add a token; "+
			"use the data directory of a member, or run floe recover first if none is left", id.NodeID)
	}
	if _, err := os.Stat(filepath.Join(dir, server.RevocationFile)); err == nil {
		return api.Token{}, fmt.Errorf("the certificate of node %s is revoked, so it cannot add a token; "+
			"use the data directory of another member, or start this node with a new certificate first", id.NodeID)
	}
	err := tryOnStoppedNode(dir, fsm.SetToken{Token: token})
	running := errors.As(err, new(*logstore.LockedError))
	if err != nil && !running {
		return api.Token{}, err
	}
	if err := tokenrequest.Submit(dir, token); err != nil {
		return api.Token{}, err
	}
	added := false
	if running {
		ctx, cancel := context.WithTimeout(ctx, c.Duration("timeout"))
		defer cancel()
		added, err = tokenrequest.Await(ctx, dir)
		if err != nil {
			return api.Token{}, err
		}
	}
	if !added {
		s.Warn("warning", errors.New("the token does not work yet; the node adds it once it runs this release and has a quorum"))
	}
	gain := "token:" + name + " becomes valid, with the role cluster"
	return api.Token{Name: name, Role: string(token.Role), Made: now, Secret: secret, Widens: gain}, nil
}

// tryOnStoppedNode returns an error unless the state in a data directory would accept op.
func tryOnStoppedNode(dir string, op fsm.Op) error {
	state, err := cluster.ReadState(dir)
	if err != nil {
		return err
	}
	result, err := state.Try(op)
	return cmp.Or(err, result.Err())
}
