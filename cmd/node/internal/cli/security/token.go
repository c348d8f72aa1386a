package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/textfile"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func tokenCommands() []*command {
	return []*command{
		{name: "token", short: "manage access tokens",
			long: `Manage access tokens. Without tokens and certificates, anyone who reaches a node's
HTTP port has full access. The first token turns on authentication: every request
then needs a token or a certificate with a sufficient role.`,
			example: "floe token add root --role cluster"},
		{name: "add", parent: "token", args: "NAME", min: 1, max: 1, hasJSON: true,
			short: "create a token and print it once",
			long: `Create a token and print it. It cannot be shown again: nodes store only its hash.
Roles are read, publish, operate (topics, links, routes, MEIDs) and cluster
(members, keys, tokens, restore); each includes those before it. With --publish,
--subscribe or --manage, the token has that grant from the start (see floe access),
and its role defaults to the lowest one that the grant needs.

If no administrator's token is left, run this on a node's machine with --data and
--role cluster. It needs no credentials, but write access to that directory.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newChoice("read", "read", "publish", "operate", "cluster"), "role", "the token's role")
				addWithoutDefault(f, newDuration(time.Hour), "ttl", "validity period; unlimited by default")
				addPermissionFlags(f)
				addDiffFlag(f)
				addTokenOutFlag(f)
				addDataDirFlag(f, "add an administrator through the data directory `DIR` of a node")
			},
			example: "floe token add root --role cluster --out root.token\n" +
				"floe token add ci --role operate --ttl 24h --token-file root.token",
			run: runTokenAdd},
		{name: "join", parent: "token", hasJSON: true,
			short: "create a single-use token for joining a node",
			flags: func(f *pflag.FlagSet) {
				f.Var(newDuration(time.Hour), "ttl", "validity period, at most 720h")
				addTokenOutFlag(f)
			},
			example: "floe token join --ttl 10m",
			run:     runTokenJoin},
		{name: "list", parent: "token", hasJSON: true, hasStale: true,
			short:   "list the tokens, without their secrets",
			example: "floe token list",
			run:     runTokenList},
		{name: "remove", parent: "token", args: "NAME", min: 1, max: 1, hasJSON: true,
			short:   "revoke a token",
			flags:   addPlanFlags,
			example: "floe token remove ci",
			run:     runTokenRemove},
	}
}

func addTokenOutFlag(f *pflag.FlagSet) {
	f.Var(newText(""), "out", "write the token to a new `FILE` that only you can read; never overwrites; - is standard output")
	markNotInherited(f, "out")
}

func (s *session) tokenPreview(ctx context.Context, c *call, req api.NewToken) (p preview, err error) {
	if !usesDataDir(c.flags) {
		var plan api.Plan
		plan, _, err = s.planOf(c, func(to *client.Client) error {
			_, err := to.AddToken(ctx, req)
			return err
		})
		if c.dryRun() {
			s.printWarnings(plan.Warnings)
		}
	}
	return preview{value: req, show: func(s *session) {
		s.linef("+ token %s, with the role %s", req.Name, req.Role)
		for _, action := range actions {
			s.printEach("+ may "+action+" %s", c.list(action))
		}
	}}, err
}

func runTokenAdd(ctx context.Context, s *session, c *call) error {
	req := api.NewToken{Name: c.args[0], Role: c.text("role")}
	if c.flags.Changed("ttl") {
		req.TTLSeconds = c.duration("ttl").Seconds()
	}
	if slices.ContainsFunc(actions, c.flags.Changed) {
		req.Grant = new(c.permissions())
		need := roleFor(req.Grant)
		if !c.flags.Changed("role") {
			req.Role = string(need)
		} else if !fsm.Role(req.Role).Includes(need) {
			s.warn("warning", fmt.Errorf("the role %s covers only a part of this grant; it needs %s", req.Role, need))
		}
	}
	administrator := req.Grant == nil && req.Role == string(fsm.RoleCluster)
	if usesDataDir(c.flags) && (!administrator || req.TTLSeconds != 0) {
		return usagef("--data adds an administrator: give --role cluster, and neither a grant nor --ttl")
	}
	err := s.runFlow(c, flow{
		plan:   func() (preview, error) { return s.tokenPreview(ctx, c, req) },
		commit: func(bool) error { return s.newToken(ctx, c, req) },
	})
	if err != nil || administrator || c.dryRun() {
		return err
	}
	if req.Grant == nil {
		policy, _ := s.client.AccessPolicy(ctx) // only for the warning
		who := "token:" + req.Name
		if slices.ContainsFunc(policy.Ungranted, func(p api.Ungranted) bool { return p.Who == who && !p.Unlimited }) {
			s.warn("warning", fmt.Errorf("the access default is deny, so %s has no access until floe access grant gives it some", who))
		}
		return nil
	}
	plan, _ := s.client.SetGrant(ctx, api.Grant{Who: "token:" + req.Name, Permissions: *req.Grant}, true) // only for its warnings
	s.warnOfAccess(api.GrantChanged{Warnings: plan.Warnings})
	return nil
}

// roleFor returns the lowest role that can use all of p.
func roleFor(p *api.Permissions) fsm.Role {
	switch {
	case len(p.Manage) > 0:
		return fsm.RoleOperate
	case len(p.Publish) > 0:
		return fsm.RolePublish
	}
	return fsm.RoleRead
}

func runTokenJoin(ctx context.Context, s *session, c *call) error {
	return s.newToken(ctx, c, api.NewToken{Join: true, TTLSeconds: c.duration("ttl").Seconds()})
}

// newToken creates a token, and prints it or writes it to the file of --out.
func (s *session) newToken(ctx context.Context, c *call, req api.NewToken) (err error) {
	create := func() (t api.Token, err error) {
		if usesDataDir(c.flags) {
			t, err = s.requestAdministrator(ctx, c, req.Name)
		} else {
			t, err = s.client.AddToken(ctx, req)
		}
		if t.Widens != "" && !s.json {
			fprintf(s.err, "note: %s\n", t.Widens)
		}
		return t, err
	}
	var t api.Token
	if out := c.text("out"); out == "" || out == "-" {
		t, err = create()
		if err != nil {
			return err
		}
		return s.print(t, func() { s.linef("%s", t.Secret) })
	}
	err = writeNew(c.text("out"), func(to io.Writer) (err error) {
		t, err = create()
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(to, t.Secret)
		return err
	})
	if err != nil && t.Secret != "" { // it may be the cluster's only token
		s.linef("%s", t.Secret)
		return fmt.Errorf("the token was created, and is printed instead: %w", err)
	}
	if err != nil {
		return err
	}
	t.Secret = ""
	return s.print(t, func() {})
}

func runTokenList(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Tokens(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		if hinted := s.hintIfEmpty(len(all), "no tokens: anyone who reaches a node has full access; "+
			"floe token add NAME --role cluster turns on authentication"); hinted {
			return
		}
		w := s.columns("NAME\tROLE\tMADE\tENDS")
		for _, t := range all {
			fprintf(w, "%s\t%s\t%s\t%s\n", t.Name, tokenRole(t), t.Made.Format(time.RFC3339), tokenEnd(t))
		}
		_ = w.Flush()
	})
}

func tokenRole(t api.Token) string {
	if t.Join {
		return "(join)"
	}
	return t.Role
}

func tokenEnd(t api.Token) string {
	switch {
	case t.Ends == nil:
		return "never"
	case t.Ended:
		return "ended " + t.Ends.Format(time.RFC3339)
	}
	return t.Ends.Format(time.RFC3339)
}

func runTokenRemove(ctx context.Context, s *session, c *call) error {
	s.takeJSONAsYes(c)
	var removed api.Removed
	remove := func(to *client.Client) (err error) {
		removed, err = to.RemoveToken(ctx, c.args[0])
		return err
	}
	if err := s.runFlow(c, s.requestFlow(c, remove, "- token "+c.args[0])); err != nil || c.dryRun() {
		return err
	}
	return s.print(removed, func() {})
}

// accessToken returns the token from the file in --token-file, or else from FLOE_TOKEN.
func accessToken(flags *pflag.FlagSet, std stdio) (string, error) {
	file := flags.Lookup("token-file").Value.String()
	if file == "" {
		if std.env == nil {
			return "", nil
		}
		text, _ := std.env("FLOE_TOKEN")
		return strings.TrimSpace(text), nil
	}
	return tokenIn("token-file", file)
}

var errTwoJoinTokens = usagef("--join-token and --join-token-file are mutually exclusive")

// joinToken returns the token from --join-token or --join-token-file, or "" if neither is set.
func joinToken(flags *pflag.FlagSet) (string, error) {
	token, file := flags.Lookup("join-token").Value.String(), flags.Lookup("join-token-file").Value.String()
	switch {
	case file == "":
		return token, nil
	case token != "":
		return "", errTwoJoinTokens
	}
	return tokenIn("join-token-file", file)
}

// tokenIn reads a token from file. flag is used in error messages.
func tokenIn(flag, file string) (string, error) {
	b, err := textfile.Read(file)
	if err != nil {
		return "", failure{fmt.Errorf("--%s: %w", flag, err)}
	}
	text := strings.TrimSpace(string(b))
	if text == "" || strings.ContainsAny(text, " \t\r\n") || len(text) > 1024 {
		return "", failure{fmt.Errorf("--%s %s: expected one line with a token", flag, file)}
	}
	return text, nil
}
