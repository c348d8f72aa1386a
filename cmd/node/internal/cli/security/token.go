package security

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/outfile"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// TokenCommands returns floe token and its subcommands.
func TokenCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "token", Short: "manage access tokens",
			Long: `Manage access tokens. Without tokens and certificates, anyone who reaches a node's
HTTP port has full access. The first token turns on authentication: every request
then needs a token or a certificate with a sufficient role.`,
			Example: "floe token add root --role cluster"},
		{Name: "add", Parent: "token", Args: "NAME", Min: 1, Max: 1, HasJSON: true,
			Short: "create a token and print it once",
			Long: `Create a token and print it. It cannot be shown again: nodes store only its hash.
Roles are read, publish, operate (topics, links, routes, MEIDs) and cluster
(members, keys, tokens, restore); each includes those before it. With --publish,
--subscribe or --manage, the token has that grant from the start (see floe access),
and its role defaults to the lowest one that the grant needs.

If no administrator's token is left, run this on a node's machine with --data and
--role cluster. It needs no credentials, but write access to that directory.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Choice("read", "read", "publish", "operate", "cluster"), "role", "the token's role")
				flagvalue.AddWithoutDefault(f, flagvalue.Duration(time.Hour), "ttl", "validity period; unlimited by default")
				addPermissionFlags(f)
				command.AddDiffFlag(f)
				addTokenOutFlag(f)
				command.AddDataDirFlag(f, "add an administrator through the data directory `DIR` of a node")
			},
			Example: "floe token add root --role cluster --out root.token\n" +
				"floe token add ci --role operate --ttl 24h --token-file root.token",
			Run: runTokenAdd},
		{Name: "renew", Parent: "token", Args: "NAME", Min: 1, Max: 1, HasJSON: true,
			Short: "give a token a new secret and print it once",
			Long: `Give a token a new secret and print it. The role and the grant remain. The former
secret works until it expires or floe token retire ends it.`,
			Flags: func(f *pflag.FlagSet) {
				flagvalue.AddWithoutDefault(f, flagvalue.Duration(time.Hour), "ttl", "validity period; as long as before by default")
				addTokenOutFlag(f)
			},
			Example: "floe token renew ci --out ci.new",
			Run:     runTokenRenew},
		{Name: "retire", Parent: "token", Args: "NAME", Min: 1, Max: 1, HasJSON: true,
			Short:   "end the former secrets of a token, and disconnect their clients",
			Flags:   command.AddPlanFlags,
			Example: "floe token retire ci",
			Run:     runTokenRetire},
		{Name: "join", Parent: "token", HasJSON: true,
			Short: "create a single-use token for joining a node",
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Duration(time.Hour), "ttl", "validity period, at most 720h")
				addTokenOutFlag(f)
			},
			Example: "floe token join --ttl 10m",
			Run:     runTokenJoin},
		{Name: "list", Parent: "token", HasJSON: true, HasStale: true,
			Short:   "list the tokens, without their secrets",
			Example: "floe token list",
			Run:     runTokenList},
		{Name: "remove", Parent: "token", Args: "NAME", Min: 1, Max: 1, HasJSON: true,
			Short: "revoke a token",
			Long: `Revoke a token, and remove its grant. Without TLS, removing the last token turns
authentication off. That needs --allow-widening, or a yes on a terminal.`,
			Flags: func(f *pflag.FlagSet) {
				command.AddPlanFlags(f)
				command.AddWideningFlag(f, "remove the last token, although the cluster then needs no credentials")
			},
			Example: "floe token remove ci",
			Run:     runTokenRemove},
	}
}

func addTokenOutFlag(f *pflag.FlagSet) {
	f.Var(flagvalue.Text(""), "out", "write the token to a new `FILE` that only you can read; never overwrites; - is standard output")
	flagvalue.MarkNotInherited(f, "out")
}

func tokenPreview(ctx context.Context, s *command.Session, c *command.Call, req api.NewToken) (p command.Preview, err error) {
	if !command.UsesDataDir(c.Flags) {
		var plan api.Plan
		plan, err = s.Client.Plan(func(to *client.Client) error {
			_, err := to.AddToken(ctx, req)
			return err
		})
		if c.DryRun() {
			s.PrintWarnings(plan.Warnings)
		}
	}
	return command.Preview{Value: req, Show: func(s *command.Session) {
		s.Linef("+ token %s, with the role %s", req.Name, req.Role)
		for _, action := range actions {
			s.PrintEach("+ may "+action+" %s", c.List(action))
		}
	}}, err
}

func runTokenAdd(ctx context.Context, s *command.Session, c *command.Call) error {
	req := api.NewToken{Name: c.Args[0], Role: c.Text("role")}
	if c.Flags.Changed("ttl") {
		req.TTLSeconds = c.Duration("ttl").Seconds()
	}
	if slices.ContainsFunc(actions, c.Flags.Changed) {
		req.Grant = new(permissionsOf(c))
		need := roleFor(req.Grant)
		if !c.Flags.Changed("role") {
			req.Role = string(need)
		} else if !fsm.Role(req.Role).Includes(need) && !onlySeesNames(req) {
			s.Warn("warning", fmt.Errorf("the role %s covers only a part of this grant; it needs %s", req.Role, need))
		}
	}
	administrator := req.Grant == nil && req.Role == string(fsm.RoleCluster)
	if command.UsesDataDir(c.Flags) && (!administrator || req.TTLSeconds != 0) {
		return command.Usagef("--data adds an administrator: give --role cluster, and neither a grant nor --ttl")
	}
	err := s.RunFlow(c, command.Flow{
		Plan:   func() (command.Preview, error) { return tokenPreview(ctx, s, c, req) },
		Commit: func(bool) error { return newToken(ctx, s, c, req) },
	})
	if err != nil || administrator || c.DryRun() {
		return err
	}
	if req.Grant == nil {
		policy, _ := s.Client.AccessPolicy(ctx) // only for the warning
		who := "token:" + req.Name
		if slices.ContainsFunc(policy.Ungranted, func(p api.Ungranted) bool { return p.Who == who && !p.Unlimited }) {
			s.Warn("warning", fmt.Errorf("the access default is deny, so %s has no access until floe access grant gives it some", who))
		}
		return nil
	}
	plan, _ := s.Client.SetGrant(ctx, api.Grant{Who: "token:" + req.Name, Permissions: *req.Grant}, true) // only for its warnings
	warnOfAccess(s, api.GrantChanged{Warnings: plan.Warnings})
	return nil
}

// onlySeesNames reports whether a token is the manual's for Prometheus. Its grant shows it every topic, and its role is meant
// to keep it from publishing.
func onlySeesNames(req api.NewToken) bool {
	g := req.Grant
	return req.Role == string(fsm.RoleRead) && slices.Equal(g.Publish, []string{">"}) && len(g.Subscribe)+len(g.Manage) == 0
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

func runTokenJoin(ctx context.Context, s *command.Session, c *command.Call) error {
	return newToken(ctx, s, c, api.NewToken{Join: true, TTLSeconds: c.Duration("ttl").Seconds()})
}

func runTokenRenew(ctx context.Context, s *command.Session, c *command.Call) error {
	req := api.Renewal{Name: c.Args[0]}
	if c.Flags.Changed("ttl") {
		req.TTLSeconds = c.Duration("ttl").Seconds()
	}
	var t api.Token
	err := printSecret(s, c, func() (_ api.Token, err error) {
		t, err = s.Client.RenewToken(ctx, req)
		return t, err
	})
	if err == nil && t.Former > 0 && !s.JSON {
		console.Fprintf(s.Err, "note: once all clients have the new secret, end the former one with floe token retire %s\n", t.Name)
	}
	return err
}

func runTokenRetire(ctx context.Context, s *command.Session, c *command.Call) error {
	var retired api.Removed
	retire := func(to *client.Client) (err error) {
		retired, err = to.RetireSecrets(ctx, c.Args[0])
		return err
	}
	if err := s.RunFlow(c, s.RequestFlow(c, retire, "- the former secrets of token "+c.Args[0])); err != nil || c.DryRun() {
		return err
	}
	return s.Print(retired, func() { s.Linef("ended %s", api.Plural(retired.Removed, "former secret")) })
}

func newToken(ctx context.Context, s *command.Session, c *command.Call, req api.NewToken) error {
	return printSecret(s, c, func() (t api.Token, err error) {
		if command.UsesDataDir(c.Flags) {
			t, err = requestAdministrator(ctx, s, c, req.Name)
		} else {
			t, err = s.Client.AddToken(ctx, req)
		}
		if t.Widens != "" && !s.JSON {
			console.Fprintf(s.Err, "note: %s\n", t.Widens)
		}
		return t, err
	})
}

// printSecret prints the secret that create returns, or writes it to the file of --out.
func printSecret(s *command.Session, c *command.Call, create func() (api.Token, error)) (err error) {
	var t api.Token
	if out := c.Text("out"); out == "" || out == "-" {
		t, err = create()
		if err != nil {
			return err
		}
		return s.Print(t, func() { s.Linef("%s", t.Secret) })
	}
	err = outfile.Create(c.Text("out"), func(to io.Writer) (err error) {
		t, err = create()
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(to, t.Secret)
		return err
	})
	if err != nil && t.Secret != "" { // it may be the cluster's only token
		s.Linef("%s", t.Secret)
		return fmt.Errorf("the token was created, and is printed instead: %w", err)
	}
	if err != nil {
		return err
	}
	t.Secret = ""
	return s.Print(t, func() {})
}

func runTokenList(ctx context.Context, s *command.Session, _ *command.Call) error {
	all, err := s.Client.Tokens(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		if hinted := s.HintIfEmpty(len(all), "no tokens: anyone who reaches a node has full access; "+
			"floe token add NAME --role cluster turns on authentication"); hinted {
			return
		}
		w := s.Columns("NAME\tROLE\tMADE\tENDS")
		for _, t := range all {
			end := tokenEnd(t)
			if t.Former > 0 {
				end += "; " + api.Plural(t.Former, "former secret")
			}
			console.Fprintf(w, "%s\t%s\t%s\t%s\n", t.Name, tokenRole(t), t.Made.Format(time.RFC3339), end)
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

func runTokenRemove(ctx context.Context, s *command.Session, c *command.Call) error {
	var removed api.Removed
	remove := func(to *client.Client) (err error) {
		removed, err = to.RemoveTokenWith(ctx, c.Args[0], client.RemovalOptions{AllowWidening: c.AllowsWidening()})
		return err
	}
	if err := s.RunFlow(c, s.RequestFlow(c, remove, "- token "+c.Args[0])); err != nil || c.DryRun() {
		return err
	}
	return s.Print(removed, func() {})
}

// ErrTwoJoinTokens reports that both flags for a join token are set.
var ErrTwoJoinTokens = command.Usagef("--join-token and --join-token-file are mutually exclusive")

// JoinToken returns the token from --join-token or --join-token-file, or "" if neither is set.
func JoinToken(flags *pflag.FlagSet) (string, error) {
	token, file := flags.Lookup("join-token").Value.String(), flags.Lookup("join-token-file").Value.String()
	switch {
	case file == "":
		return token, nil
	case token != "":
		return "", ErrTwoJoinTokens
	}
	return command.TokenIn("join-token-file", file)
}
