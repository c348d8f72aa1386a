package nemesis

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
)

// Verb is a command that injects a fault, in scripts/fault and in scenarios.
type Verb struct {
	Name  string
	Nodes targets
	Help  string
	// Effect, if not 0, replaces that of the fault.
	Effect check.Effect
	// Undo is the remedy that ends the fault. Heal ends every fault.
	Undo Remedy
	// Timed is set if the fault ends by itself, after Length unless a scenario gives another time.
	Timed  bool
	Length time.Duration

	// symptom, if not nil, replaces that of the fault.
	symptom symptom.Probe
	// args follow the nodes.
	args []arg
	// complete, if not nil, sets the fields of a parsed step that follow from the verb and the size of the cluster.
	complete func(s *step, nodes int)
}

// targets is the syntax of the nodes that a verb takes.
type targets string

const (
	one   targets = "NODE"
	voter targets = "VOTER"
	many  targets = "NODE..."
	// site makes all nodes of a cluster the victims, by default those of the first.
	site targets = "[SITE]"
	// direction makes the senders the victims, unless FROM is all. path makes the receivers the victims.
	direction targets = "FROM [TO...]"
	path      targets = "FROM TO"
)

// Remedy is a command that ends faults. The zero value is Heal.
type Remedy int

// The remedies.
const (
	Heal Remedy = iota
	Start
	Resume
	Return
)

var remedies = []Verb{
	Heal:   {Name: "heal", Help: "end every fault, and restart nodes"},
	Start:  {Name: "start", Nodes: many, Help: "start nodes again"},
	Resume: {Name: "resume", Nodes: many, Help: "resume paused nodes"},
	Return: {Name: "return", Nodes: many, Help: "make nodes members again; join means the same"},
}

// String returns the remedy's command.
func (r Remedy) String() string { return remedies[r].Name }

// all is the word for every node or every kind of fault.
const all = "all"

// Cluster describes the nodes that commands can name.
type Cluster struct {
	// Names holds the ids of the nodes, numbered from 1. The first Voters of them vote.
	Names  []string
	Voters int
	// Far is the number of nodes, at the end of Names, that form a second cluster.
	Far int
	// KeepDisks makes a seed draw leave in place of replace.
	KeepDisks bool
	// OnlyFarRecovery makes a seed recover only the far cluster, and only from a current node.
	OnlyFarRecovery bool
}

// Errors that a bad command may wrap.
var (
	ErrUnknownVerb = errors.New("unknown verb")
	ErrUnknownNode = errors.New("unknown node")
)

// Parse reads a fault's verb and arguments. The caller sets the number and the times of the step.
func (c Cluster) Parse(words []string) (schedule.Step, error) {
	name, words := strings.ToLower(words[0]), words[1:]
	if i := slices.Index(words, "--oneway"); name == "partition" && i >= 0 {
		name, words = "oneway", slices.Delete(slices.Clone(words), i, i+1)
	}
	if name == "partition" && len(words) > 1 && slices.ContainsFunc(words, isList) {
		if !c.areTwoSides(words) {
			return step{}, errors.New(`partition takes the nodes of one side, as in "partition n1 n2", or two lists ` +
				"that name every node once")
		}
		words = words[:1]
	}
	for _, f := range table {
		for _, v := range f.Verbs {
			if v.Name != name {
				continue
			}
			s := step{Kind: f.Kind, Verb: v.Name}
			if err := c.parseArguments(v, words, &s); err != nil {
				return s, fmt.Errorf("%w; the syntax is: %s", err, v.usage())
			}
			if f.Mode != Overlapping && f.Mode != Procedure && slices.ContainsFunc(s.Victims, c.IsFar) {
				return s, fmt.Errorf("%s works only on the nodes of %s", name, lab.HomeSite)
			}
			s.Text = c.Format(s)
			return s, nil
		}
	}
	return step{}, fmt.Errorf("%w %q: want one of %s", ErrUnknownVerb, name, strings.Join(verbNames(), ", "))
}

// isList reports whether a word names a group of nodes.
func isList(word string) bool { return strings.Contains(strings.Trim(word, ","), ",") || isSite(word) }

func isSite(word string) bool {
	return strings.EqualFold(word, lab.HomeSite) || strings.EqualFold(word, lab.FarSite)
}

// areTwoSides reports whether the words are two groups that name each node once.
func (c Cluster) areTwoSides(words []string) bool {
	first, _ := c.ParseNodes(words[:1]) // a bad name fails below too
	second, _ := c.ParseNodes(words[1:])
	both, err := c.ParseNodes(words)
	return err == nil && len(words) == 2 && len(both) == len(c.Names) && len(first)+len(second) == len(both) &&
		slices.Min(both) > 0
}

// ParseRemedy reads a command that ends faults. It returns an error that wraps ErrUnknownVerb for any other command.
func (c Cluster) ParseRemedy(words []string) (r Remedy, nodes []int, err error) {
	name := strings.ToLower(words[0])
	if name == "join" {
		name = Return.String()
	}
	i := slices.IndexFunc(remedies, func(v Verb) bool { return v.Name == name })
	if i < 0 {
		return 0, nil, ErrUnknownVerb
	}
	var s step
	if err := c.parseArguments(remedies[i], words[1:], &s); err != nil {
		return 0, nil, fmt.Errorf("%w; the syntax is: %s", err, remedies[i].usage())
	}
	return Remedy(i), s.Victims, nil
}

func (c Cluster) parseArguments(v Verb, words []string, s *step) error {
	count := c.countNodes(v, words)
	if required := v.Nodes != "" && v.Nodes != site; count < 1 && required || count < 2 && v.Nodes == path {
		return errors.New("an argument is missing")
	}
	if err := c.parseTargets(v.Nodes, words[:count], s); err != nil {
		return err
	}
	words = words[count:]
	if len(words) > len(v.args) {
		return fmt.Errorf("unexpected %q", words[len(v.args)])
	}
	for i, a := range v.args {
		word := a.fallback
		if i < len(words) {
			word = words[i]
		}
		if want := a.parse(word, s); want != "" {
			return fmt.Errorf("invalid argument %q: want %s", word, want)
		}
	}
	if v.complete != nil {
		v.complete(s, len(c.Names))
	}
	return nil
}

// countNodes returns how many of the words name nodes. The rest are the verb's other arguments.
func (c Cluster) countNodes(v Verb, words []string) int {
	count := len(words)
	for _, a := range v.args {
		if a.fallback == "" {
			count--
		}
	}
	switch v.Nodes {
	case "":
		return 0
	case site:
		if count > 0 && isSite(words[0]) {
			return 1
		}
		return 0
	case one, voter:
		return min(count, 1)
	}
	if count > 1 && len(v.args) > 0 && v.args[0].fallback != "" {
		if _, err := c.ParseNodes(words[count-1:]); err != nil {
			count--
		}
	}
	return count
}

func (c Cluster) parseTargets(t targets, words []string, s *step) (err error) {
	if t == direction || t == path {
		return c.parseEnds(t, words[0], words[1:], s)
	}
	if t == site && len(words) == 0 {
		s.Victims = c.site(false)
		return nil
	}
	s.Victims, err = c.ParseNodes(words)
	switch {
	case err != nil:
		return err
	case (t == one || t == voter) && len(s.Victims) > 1:
		return errors.New("too many nodes")
	case t == voter && c.IsFar(s.Victims[0]):
		return errors.New("this fault cannot hit the far cluster")
	case t == voter && s.Victims[0] > c.Voters:
		return fmt.Errorf("%s is not a voter", c.Names[s.Victims[0]-1])
	}
	return nil
}

// parseEnds reads the senders and the receivers of a fault of links.
func (c Cluster) parseEnds(t targets, fromWord string, toWords []string, s *step) error {
	from, err := c.ParseNodes([]string{fromWord})
	if err != nil {
		return err
	}
	to, err := c.ParseNodes(toWords)
	if err != nil {
		return err
	}
	if len(from) == len(c.Names) {
		from = nil
	}
	s.Victims, s.Peers, s.Incoming = to, from, t == direction && from == nil
	if t == direction && from != nil {
		s.Victims, s.Peers = from, to
	}
	if t == direction && from == nil && (len(to) == 0 || len(to) == len(c.Names)) {
		return errors.New("FROM and TO cannot both be all nodes; use partition all")
	}
	if len(from) == 1 && from[0] != schedule.Follower && slices.Equal(from, to) {
		return errors.New("FROM and TO are the same node")
	}
	return nil
}

var numbered = regexp.MustCompile(`^n\d+$`)

// ParseNodes reads the names of nodes, which commas may separate too. Each "follower" is another node.
func (c Cluster) ParseNodes(words []string) (numbers []int, err error) {
	var names []string
	for _, word := range words {
		parts := strings.FieldsFunc(word, func(r rune) bool { return r == ',' })
		if len(parts) == 0 {
			parts = []string{word}
		}
		names = append(names, parts...)
	}
	followers := 0
	for _, name := range names {
		found := c.lookUp(name)
		if found == nil && isSite(name) {
			return nil, fmt.Errorf("%w %q: it needs the workload federation or linked-procedures", ErrUnknownNode, name)
		}
		if found == nil {
			return nil, fmt.Errorf("%w %q: want %s, leader, follower or all", ErrUnknownNode, name,
				strings.Join(c.Names, ", "))
		}
		for _, number := range found {
			if number == schedule.Follower {
				followers++
			}
			if number == schedule.Follower || !slices.Contains(numbers, number) {
				numbers = append(numbers, number)
			}
		}
	}
	if followers >= max(1, c.Voters) {
		return nil, fmt.Errorf("%d voters have only %d followers", c.Voters, c.Voters-1)
	}
	return numbers, nil
}

// lookUp returns the nodes that a word names. If no id has the form n1, that form names nodes by their position.
func (c Cluster) lookUp(word string) (numbers []int) {
	if i := slices.Index(c.Names, word); i >= 0 {
		return []int{i + 1}
	}
	word = strings.ToLower(word)
	for _, role := range []int{schedule.Leader, schedule.Follower} {
		if word == schedule.NodeName(role, nil) {
			return []int{role}
		}
	}
	if c.Far > 0 && isSite(word) {
		return c.site(word == lab.FarSite)
	}
	byPosition := !slices.ContainsFunc(c.Names, numbered.MatchString)
	for i, name := range c.Names {
		if word == all || word == name || byPosition && word == schedule.NodeName(i+1, nil) {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}

// Format returns the command of a step, as Parse reads it.
func (c Cluster) Format(s schedule.Step) string {
	v := VerbOf(s)
	list := func(numbers []int, separator string) string {
		for name, far := range map[string]bool{lab.HomeSite: false, lab.FarSite: true} {
			if c.Far > 0 && slices.Equal(numbers, c.site(far)) {
				return name
			}
		}
		names := make([]string, len(numbers))
		for i, number := range numbers {
			names[i] = schedule.NodeName(number, c.Names)
		}
		return strings.Join(names, separator)
	}
	words := []string{v.Name}
	switch {
	case v.Nodes == path || s.Incoming:
		words = append(words, cmp.Or(list(s.Peers, ","), all), list(s.Victims, ","))
	case v.Nodes == direction:
		words = append(words, list(s.Victims, ","), list(s.Peers, " "))
	case v.Nodes == site && c.Far == 0:
	case v.Nodes != "":
		words = append(words, list(s.Victims, " "))
	}
	return strings.TrimSpace(strings.Join(append(words, v.values(s)...), " "))
}

// values returns the arguments of a step that follow its nodes.
func (v Verb) values(s step) (words []string) {
	for _, a := range v.args {
		words = append(words, a.format(s))
	}
	return words
}

func (v Verb) usage() string {
	text := strings.TrimSpace(v.Name + " " + string(v.Nodes))
	for _, a := range v.args {
		if a.fallback == "" {
			text += " " + a.name
		} else {
			text += " [" + a.name + "]"
		}
	}
	return text
}

func verbNames() (names []string) {
	for _, f := range table {
		for _, v := range f.Verbs {
			names = append(names, v.Name)
		}
	}
	for _, v := range remedies {
		names = append(names, v.Name)
	}
	return names
}
