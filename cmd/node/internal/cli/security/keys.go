package cli

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"floe/cmd/node/internal/textfile"
	"floe/transport/http/api"
)

func keyCommands() []*command {
	return []*command{
		{name: "keys", short: "rotate gossip encryption keys without downtime",
			long: `Rotate gossip encryption keys without downtime: add the new key, use it, then
remove the old one. All nodes must be reachable. A key's id does not reveal the
key.`,
			example: "floe keys list\nfloe keys add new-secret"},
		{name: "list", parent: "keys", hasJSON: true,
			short:   "list the keys, and which nodes have and use each",
			example: "floe keys list",
			run:     runKeysList},
		{name: "add", parent: "keys", args: "FILE", min: 1, max: 1, hasJSON: true,
			short: "install a key on all nodes",
			long: `Install a key of 16, 24 or 32 bytes in base64 on all nodes. They accept it but do
not encrypt with it yet. Generate one with: head -c 32 /dev/urandom | base64.
Nodes that join later need it in --gossip-key-file.`,
			example: "floe keys add new-secret",
			run:     runKeysAdd},
		{name: "use", parent: "keys", args: "ID", min: 1, max: 1, hasJSON: true,
			short:   "encrypt with an installed key on all nodes",
			example: "floe keys use 5a0c19e4",
			run:     runKeysUse},
		{name: "remove", parent: "keys", args: "ID", min: 1, max: 1, hasJSON: true,
			short:   "remove a key that is no longer in use",
			example: "floe keys remove 81f3b6aa",
			run:     runKeysRemove},
	}
}

func runKeysList(ctx context.Context, s *session, _ *call) error {
	return s.printKeys(s.client.Keys(ctx))
}

func runKeysAdd(ctx context.Context, s *session, c *call) error {
	b, err := textfile.Read(c.args[0])
	if err != nil {
		return err
	}
	key, err := decodeGossipKey(string(b))
	if err != nil {
		return fmt.Errorf("%s: %w", c.args[0], err)
	}
	return s.printKeys(s.client.ChangeKeys(ctx, api.KeyChange{Do: "add", Key: key}))
}

func decodeGossipKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || len(key) != 16 && len(key) != 24 && len(key) != 32 {
		return nil, errors.New("the key is not 16, 24 or 32 bytes in base64")
	}
	return key, nil
}

func runKeysUse(ctx context.Context, s *session, c *call) error {
	return s.printKeys(s.client.ChangeKeys(ctx, api.KeyChange{Do: "use", ID: c.args[0]}))
}

func runKeysRemove(ctx context.Context, s *session, c *call) error {
	return s.printKeys(s.client.ChangeKeys(ctx, api.KeyChange{Do: "remove", ID: c.args[0]}))
}

func (s *session) printKeys(keys api.Keys, err error) error {
	if err != nil {
		return err
	}
	return s.print(keys, func() {
		w := s.columns("ID\tKNOWN TO\tSENT WITH BY")
		for _, k := range keys.Keys {
			fprintf(w, "%s\t%s\t%s\n", k.ID, strings.Join(k.Nodes, ","), strings.Join(k.Senders, ","))
		}
		_ = w.Flush()
		if len(keys.Silent) > 0 {
			s.linef("no answer from %s", strings.Join(keys.Silent, ","))
		}
	})
}
