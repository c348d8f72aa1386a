package apply

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/topics/subject"
	"floe/transport/http/api"
)

// desiredKeeps holds what the files leave to others. The state cannot tell that: a cost that differs from its line may
// be recomputed or may be drift, and a grant without a line may be new or may have had its line deleted.
type desiredKeeps struct {
	keptCosts []string // patterns of the links' sources
	// ownTokens is nil unless the files keep the grants of tokens. It then holds the names of the exceptions.
	ownTokens map[string]bool
}

func (d *desiredKeeps) addKeep(args []string) error {
	switch {
	case len(args) > 1 && args[0] == "costs":
		return d.keepCosts(args[1:])
	case len(args) > 0 && args[0] == "tokens":
		return d.keepTokens(args[1:])
	}
	return errors.New("expected keep costs PATTERN..., or keep tokens [--except NAME]")
}

func (d *desiredKeeps) keepCosts(patterns []string) error {
	for _, pattern := range patterns {
		if hint := commentHint(pattern); hint != "" || strings.HasPrefix(pattern, "--") || !subject.ValidPattern(pattern) {
			return fmt.Errorf("%.100q is not a pattern such as orders.* or plant.>%s", pattern, hint)
		}
	}
	d.keptCosts = append(d.keptCosts, patterns...)
	return nil
}

func (d *desiredKeeps) keepTokens(flags []string) error {
	var names []string
	if err := parseFlags(flags, func(f *pflag.FlagSet) { f.StringArrayVar(&names, "except", nil, "") }); err != nil {
		return err
	}

	d.ownTokens = orEmpty(d.ownTokens)
	for _, name := range names {
		if _, err := access.ParsePrincipal(access.Token(name)); err != nil {
			return fmt.Errorf("--except takes the name of one token, not %.100q", name)
		}
		d.ownTokens[name] = true
	}
	return nil
}

// keepsCosts reports whether the existing links from a topic keep their costs, whatever their lines say.
func (d *desiredKeeps) keepsCosts(from string) bool { return matchesAny(d.keptCosts, from) }

// keepsGrant reports whether a grant that no line names is exempt from pruning. That ends with its token.
func (d *desiredKeeps) keepsGrant(v *fsm.View, who string) bool {
	name, isToken := access.TokenName(who)
	if !isToken || d.ownTokens == nil || d.ownTokens[name] {
		return false
	}
	return slices.ContainsFunc(v.Tokens, func(t fsm.Token) bool { return t.Name == name })
}

// checkExceptions refuses a line for the grant of a token that is no exception. Deleting that line later would leave the
// grant in force, and the drift check would pass.
func (d *desiredKeeps) checkExceptions(principals []string) error {
	if d.ownTokens == nil {
		return nil
	}

	var lacking []string
	for _, who := range principals {
		if name, isToken := access.TokenName(who); isToken && !d.ownTokens[name] {
			lacking = append(lacking, name)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return errorf(api.BadRequest, "because of \"keep tokens\", deleting the line for %s%s would not remove its grant; nothing was changed. Add this line: %s",
		access.Token(lacking[0]), brief.More(len(lacking)-1), keepTokensExcept(lacking))
}

// warnOfKeptGrants warns once, as warnOfUnlisted does.
func (p *applyPlan) warnOfKeptGrants(principals []string) {
	if len(principals) == 0 {
		return
	}
	name, _ := access.TokenName(principals[0])
	p.warn("not in the files, but kept: the grant of %s%s; to prune it, add --except %s to the line \"keep tokens\"",
		principals[0], brief.More(len(principals)-1), name)
}

// keepTokensLine returns the command with which an export leaves later tokens to those who add them. It excepts the
// tokens whose grants the export has, so that deleting such a line still prunes the grant.
func keepTokensLine(v *fsm.View) string {
	var names []string
	for _, g := range v.Grants.Grants() {
		if name, isToken := access.TokenName(g.Who); isToken {
			names = append(names, name)
		}
	}
	return keepTokensExcept(names)
}

func keepTokensExcept(names []string) string {
	words := []string{"keep tokens"}
	for _, name := range names {
		words = append(words, "--except", quoteWord(name))
	}
	return strings.Join(words, " ")
}
