package cli

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"text/tabwriter"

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
		{name: "list", parent: "keys", max: 0, prints: true,
			short:   "list the keys, and which nodes have and use each",
			example: "floe keys list",
			run:     runKeysList},
		{name: "add", parent: "keys", args: "FILE", min: 1, max: 1, prints: true,
			short: "install a key on all nodes",
			long: `Install a key of 16, 24 or 32 bytes in base64 on all nodes. They accept it but do
not encrypt with it yet. Generate one with: head -c 32 /dev/urandom | base64.
Nodes that join later need it in --gossip-key-file.`,
			example: "floe keys add new-secret",
			run:     runKeysAdd},
		{name: "use", parent: "keys", args: "ID", min: 1, max: 1, prints: true,
			short:   "encrypt with an installed key on all nodes",
			example: "floe keys use 5a0c19e4",
			run:     runKeysUse},
		{name: "remove", parent: "keys", args: "ID", min: 1, max: 1, prints: true,
			short:   "remove a key that is no longer in use",
			example: "floe keys remove 81f3b6aa",
			run:     runKeysRemove},
	}
}

func runKeysList(ctx context.Context, s *session, _ *call) error {
	keys, err := s.client.Keys(ctx)
	return s.sayKeys(keys, err)
}

func runKeysAdd(ctx context.Context, s *session, c *call) error {
	b, err := textfile.Read(c.args[0])
	if err != nil {
		return err
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(b)))
	if err != nil || len(key) != 16 && len(key) != 24 && len(key) != 32 {
		return fmt.Errorf("%s: the key is not 16, 24 or 32 bytes in base64", c.args[0])
	}
	keys, err := s.client.ChangeKeys(ctx, api.KeyChange{Do: "add", Key: key})
	return s.sayKeys(keys, err)
}

func runKeysUse(ctx context.Context, s *session, c *call) error {
	keys, err := s.client.ChangeKeys(ctx, api.KeyChange{Do: "use", ID: c.args[0]})
	return s.sayKeys(keys, err)
}

func runKeysRemove(ctx context.Context, s *session, c *call) error {
	keys, err := s.client.ChangeKeys(ctx, api.KeyChange{Do: "remove", ID: c.args[0]})
	return s.sayKeys(keys, err)
}

func (s *session) sayKeys(keys api.Keys, err error) error {
	if err != nil {
		return err
	}
	return s.print(keys, func() {
		w := tabwriter.NewWriter(s.out, 0, 8, 2, ' ', 0)
		fmt.Fprintln(w, "ID\tKNOWN TO\tSENT WITH BY")
		for _, k := range keys.Keys {
			fprintf(w, "%s\t%s\t%s\n", k.ID, strings.Join(k.Nodes, ","), strings.Join(k.Senders, ","))
		}
		_ = w.Flush() // stdout is gone if this fails
		if len(keys.Silent) > 0 {
			s.say("no answer from %s", strings.Join(keys.Silent, ","))
		}
	})
}
