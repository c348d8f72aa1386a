package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// The clients of a row with a grant log in as this user. floe takes the password as a token.
const natsUser, peerPassword = "bench", "bench"

// peerGrant is nats-server's equivalent of natsFleet.grantAccess.
var peerGrant = fmt.Sprintf("authorization {users: [{user: %q, password: %q, permissions: {publish: %q, subscribe: %[3]q}}]}\n",
	natsUser, peerPassword, allSubjects)

// grantAccess makes floe deny by default, and creates the token with which the clients may use the benchmark's subjects.
func (f *natsFleet) grantAccess(ctx context.Context, b *bench) error {
	address := f.servers[0].http
	root, err := b.addToken(ctx, address)
	if err != nil {
		return err
	}
	command := func(args ...string) (string, error) {
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, b.floePath, append(args, "--addr", address)...)
		cmd.Env = append(os.Environ(), "FLOE_TOKEN="+root)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("floe %s: %w: %s", args[0], err, &stderr)
		}
		return strings.TrimSpace(string(out)), nil
	}
	f.password, err = command("token", "add", "client", "--role", "publish", "--publish", allSubjects, "--subscribe", allSubjects)
	if err != nil {
		return err
	}
	_, err = command("access", "default", "deny")
	return err
}

// addToken creates a cluster's first token, which turns authentication on.
func (b *bench) addToken(ctx context.Context, address string) (string, error) {
	var stderr strings.Builder
	add := exec.CommandContext(ctx, b.floePath, "token", "add", "bench", "--role", "cluster", "--addr", address)
	add.Stderr = &stderr
	token, err := add.Output()
	if err != nil {
		return "", fmt.Errorf("floe token add: %w: %s", err, &stderr)
	}
	return strings.TrimSpace(string(token)), nil
}
