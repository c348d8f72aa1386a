package security

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
	"floe/transport/textfile"
)

// KeyCommands returns floe keys and its subcommands.
func KeyCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "keys", Short: "rotate gossip encryption keys without downtime",
			Long: `Rotate gossip encryption keys without downtime: add the new key, use it, then
remove the old one. All nodes must be reachable. A key's id does not reveal the
key.`,
			Example: "floe keys list\nfloe keys add new-secret"},
		{Name: "list", Parent: "keys", HasJSON: true,
			Short:   "list the keys, and which nodes have and use each",
			Example: "floe keys list",
			Run:     runKeysList},
		{Name: "add", Parent: "keys", Args: "FILE", Min: 1, Max: 1, HasJSON: true,
			Short: "install a key on all nodes",
			Long: `Install a key of 16, 24 or 32 bytes in base64 on all nodes. They accept it but do
not encrypt with it yet. Generate one with: head -c 32 /dev/urandom | base64.
Nodes that join later need it in --gossip-key-file.`,
			Example: "floe keys add new-secret",
			Run:     runKeysAdd},
		{Name: "use", Parent: "keys", Args: "ID", Min: 1, Max: 1, HasJSON: true,
			Short:   "encrypt with an installed key on all nodes",
			Example: "floe keys use 5a0c19e4",
			Run:     runKeysUse},
		{Name: "remove", Parent: "keys", Args: "ID", Min: 1, Max: 1, HasJSON: true,
			Short:   "remove a key that is no longer in use",
			Example: "floe keys remove 81f3b6aa",
			Run:     runKeysRemove},
	}
}

func runKeysList(ctx context.Context, s *command.Session, _ *command.Call) error {
	keys, err := s.Client.Keys(ctx)
	return printKeys(s, keys, err)
}

func runKeysAdd(ctx context.Context, s *command.Session, c *command.Call) error {
	b, err := textfile.Read(c.Args[0])
	if err != nil {
		return err
	}
	key, err := DecodeGossipKey(string(b))
	if err != nil {
		return fmt.Errorf("%s: %w", c.Args[0], err)
	}
	keys, err := s.Client.ChangeKeys(ctx, api.KeyChange{Do: "add", Key: key})
	return printKeys(s, keys, err)
}

// DecodeGossipKey decodes a key of 16, 24 or 32 bytes from base64.
func DecodeGossipKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || len(key) != 16 && len(key) != 24 && len(key) != 32 {
		return nil, errors.New("the key is not 16, 24 or 32 bytes in base64")
	}
	return key, nil
}

func runKeysUse(ctx context.Context, s *command.Session, c *command.Call) error {
	keys, err := s.Client.ChangeKeys(ctx, api.KeyChange{Do: "use", ID: c.Args[0]})
	return printKeys(s, keys, err)
}

func runKeysRemove(ctx context.Context, s *command.Session, c *command.Call) error {
	keys, err := s.Client.ChangeKeys(ctx, api.KeyChange{Do: "remove", ID: c.Args[0]})
	return printKeys(s, keys, err)
}

func printKeys(s *command.Session, keys api.Keys, err error) error {
	if err != nil {
		return err
	}
	return s.Print(keys, func() {
		w := s.Columns("ID\tKNOWN TO\tSENT WITH BY")
		for _, k := range keys.Keys {
			console.Fprintf(w, "%s\t%s\t%s\n", k.ID, strings.Join(k.Nodes, ","), strings.Join(k.Senders, ","))
		}
		_ = w.Flush()
		if len(keys.Silent) > 0 {
			s.Linef("no answer from %s", strings.Join(keys.Silent, ","))
		}
	})
}
