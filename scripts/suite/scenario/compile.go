package scenario

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

// Scenario is the plan of a run.
type Scenario struct {
	// Steps holds the faults in the order of their start.
	Steps        []schedule.Step
	Expectations []Expectation
	Waits        []Wait
	// Quiet, if not nil, is the line at which the workloads stop making changes, for the rest of the run.
	Quiet *Wait
	// End is when the faults that are still in effect are healed.
	End time.Duration
	// AtStart holds the faults that happen while the cluster forms.
	AtStart []schedule.Step
	// Lasting, if not nil, follows the steps. It stays on a minority while the majority must serve.
	Lasting *schedule.Step
}

// Wait is a line that stops the clock until a condition holds.
type Wait struct {
	Line int
	At   time.Duration
}

// The texts of such lines, after their time.
const (
	// AwaitSyntax waits until every node is a ready member.
	AwaitSyntax = "await ready"
	// QuietSyntax waits for the workloads' last changes.
	QuietSyntax = "quiet"
)

// Faults returns all faults of the scenario.
func (s *Scenario) Faults() []schedule.Step {
	all := slices.Concat(s.AtStart, s.Steps)
	if s.Lasting != nil {
		all = append(all, *s.Lasting)
	}
	return all
}

// Kinds returns the kinds of the scenario's faults.
func (s *Scenario) Kinds() (kinds []schedule.Kind) {
	for _, f := range s.Faults() {
		if !slices.Contains(kinds, f.Kind) {
			kinds = append(kinds, f.Kind)
		}
	}
	return kinds
}

// tail is how long a scenario goes on after its last line, so that a fault in that line has an effect.
const tail = 2 * time.Second

// compiler holds a scenario while its lines are added. A step whose EndLine is 0 has no end yet.
type compiler struct {
	Scenario
	cluster nemesis.Cluster
	now     time.Duration
	line    int
}

// Compile checks the steps for a cluster. The error for a bad line is a *[LineError].
func (f *File) Compile(cluster nemesis.Cluster) (*Scenario, error) {
	if len(f.lines) == 0 && !slices.ContainsFunc(f.Settings, func(s Setting) bool { return s.Name == "time" }) {
		return nil, errors.New(`the scenario has no steps, such as "2s kill leader"`)
	}
	c := compiler{cluster: cluster}
	for _, l := range f.lines {
		c.line = l.number
		if err := c.add(l.words); err != nil {
			return nil, &LineError{l.number, err}
		}
	}
	for _, s := range c.Steps {
		c.End = max(c.End, s.End())
	}
	if slices.ContainsFunc(c.Steps, func(s schedule.Step) bool { return s.EndLine == 0 }) {
		for _, e := range c.Expectations { // the final heal must not help to meet one
			c.End = max(c.End, e.At+e.Limit)
		}
	}
	c.End = max(c.End, c.now) + tail
	for i := range c.Steps {
		s := &c.Steps[i]
		if s.Number = i + 1; s.EndLine == 0 {
			s.Length, s.EndLine = c.End-s.At, schedule.AfterLastLine
		}
	}
	for i, s := range c.Steps {
		if other, found := c.cluster.Masking(c.Steps[:i], s); found {
			return nil, &LineError{s.Line, fmt.Errorf("%s would have no effect: %w", s.Text, inEffect(other))}
		}
	}
	if err := c.checkMembers(); err != nil {
		return nil, err
	}
	return &c.Scenario, nil
}

func (c *compiler) add(words []string) error {
	if strings.EqualFold(words[0], "expect") && strings.EqualFold(words[len(words)-1], "lost") {
		return c.addExpectation(words[1:]) // it covers the whole run, and so needs no time
	}
	if c.Lasting != nil {
		return fmt.Errorf("nothing may follow the lasting fault of line %d", c.Lasting.Line)
	}
	if strings.EqualFold(words[0], "lasting") {
		return c.addLasting(words[1:])
	}
	if strings.EqualFold(words[0], "at") && len(words) > 1 {
		words = words[1:]
	}
	if err := c.advance(strings.TrimSuffix(words[0], ":")); err != nil {
		return err
	}
	if words = words[1:]; len(words) == 0 {
		return errors.New("a verb must follow the time")
	}
	if strings.EqualFold(words[0], "expect") {
		return c.addExpectation(words[1:])
	}
	if strings.EqualFold(words[0], "await") {
		return c.addWait(words)
	}
	if strings.EqualFold(words[0], QuietSyntax) {
		return c.addQuiet(words)
	}
	remedy, nodes, err := c.cluster.ParseRemedy(words)
	switch {
	case errors.Is(err, nemesis.ErrUnknownVerb):
		return c.addFault(words)
	case err != nil:
		return err
	}
	return c.applyRemedy(remedy, nodes)
}

func (c *compiler) addWait(words []string) error {
	if !strings.EqualFold(strings.Join(words, " "), AwaitSyntax) {
		return fmt.Errorf("the syntax is: %s", AwaitSyntax)
	}
	if i := slices.IndexFunc(c.Steps, c.active); i >= 0 {
		return fmt.Errorf("%s needs a cluster without faults: %w", AwaitSyntax, inEffect(c.Steps[i]))
	}
	c.Waits = append(c.Waits, Wait{Line: c.line, At: c.now})
	return nil
}

func (c *compiler) addQuiet(words []string) error {
	if len(words) > 1 || c.Quiet != nil {
		return errors.New("quiet lasts until the end of the run, so it takes no arguments and occurs once")
	}
	c.Quiet = &Wait{Line: c.line, At: c.now}
	return nil
}

// advance sets the time of the current line.
func (c *compiler) advance(word string) error {
	if !strings.ContainsAny(word[:min(1, len(word))], "+-.0123456789") {
		return fmt.Errorf(`%q is neither a time, as in "2s kill leader", nor a setting (%s)`, word,
			strings.Join(settingNames, ", "))
	}
	at, err := parseTime(word)
	switch {
	case err != nil:
		return err
	case word[0] == '+':
		at += c.now
	case at < c.now:
		return fmt.Errorf("%s is before the previous step at %s; times count from the start, unless they begin with +",
			word, seconds(c.now))
	}
	if at > maxTime {
		return errors.New("a scenario lasts at most a week")
	}
	c.now = at
	return nil
}

// parseFault reads a fault that may end in "for TIME".
func (c *compiler) parseFault(words []string) (schedule.Step, error) {
	i := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, "for") })
	if i < 1 {
		i = len(words)
	}
	s, err := c.cluster.Parse(words[:i])
	if err != nil {
		return s, err
	}
	s.At, s.Line = c.now, c.line
	switch v := nemesis.VerbOf(s); {
	case i == len(words)-2:
		s.Length, err = parseTime(words[i+1])
		s.EndLine = c.line
	case i < len(words):
		err = errors.New(`"for" takes one time, at the end of the line`)
	case v.Timed:
		s.Length, s.EndLine = v.Length, c.line
	}
	return s, err
}

func (c *compiler) addFault(words []string) error {
	s, err := c.parseFault(words)
	if err != nil {
		return err
	}
	if nemesis.Of(s.Kind).Mode == nemesis.AtStart {
		if s.At > 0 || s.EndLine > 0 {
			return fmt.Errorf(`%s happens while the cluster forms: write "0s %s"`, s.Verb, s.Verb)
		}
		c.AtStart = append(c.AtStart, s)
		return nil
	}
	for _, other := range c.Steps {
		for _, pair := range [][2]schedule.Step{{s, other}, {other, s}} {
			if c.active(other) && nemesis.Excludes(pair[0], pair[1]) {
				return fmt.Errorf("%s must run alone, but %q of line %d is still in effect", pair[0].Verb, other.Text,
					other.Line)
			}
		}
	}
	if err := c.checkProcedure(s); err != nil {
		return err
	}
	c.Steps = append(c.Steps, s)
	return nil
}

func (c *compiler) active(s schedule.Step) bool { return s.EndLine == 0 || s.End() > c.now }

// applyRemedy ends the active faults of the nodes. A role such as leader means the node that had it when its fault
// began.
func (c *compiler) applyRemedy(remedy nemesis.Remedy, nodes []int) error {
	every := remedy == nemesis.Heal || len(nodes) == len(c.cluster.Names) && slices.Min(nodes) > 0
	var steps []schedule.Step
	var found []int
	hint := ""
	for _, s := range c.Steps {
		if !c.active(s) || nemesis.Of(s.Kind).Mode == nemesis.Sequence {
			steps = append(steps, s)
			continue
		}
		ended, rest := s, s
		ended.Victims, rest.Victims = nil, nil
		undo := nemesis.VerbOf(s).Undo
		for _, v := range s.Victims {
			if remedy == nemesis.Heal || undo == remedy && (every || slices.Contains(nodes, v)) {
				ended.Victims = append(ended.Victims, v)
			} else {
				rest.Victims = append(rest.Victims, v)
			}
		}
		ended.Length, ended.EndLine = c.now-s.At, c.line
		found = append(found, ended.Victims...)
		for _, part := range []schedule.Step{ended, rest} {
			if part.Victims != nil {
				part.Text = c.cluster.Format(part)
				steps = append(steps, part)
			}
		}
		if rest.Victims != nil {
			hint = fmt.Sprintf("; %q of line %d is ended by %s, with the same names", s.Text, s.Line, undo)
			if undo == nemesis.Heal {
				hint = fmt.Sprintf("; %q of line %d is ended by heal", s.Text, s.Line)
			}
		}
	}
	for _, node := range nodes {
		if !slices.Contains(found, node) && (!every || found == nil) {
			return fmt.Errorf("%s has no fault that %s ends%s", schedule.NodeName(node, c.cluster.Names), remedy, hint)
		}
	}
	c.Steps = steps
	return nil
}

func (c *compiler) addLasting(words []string) error {
	if len(words) == 0 {
		return errors.New(`a fault must follow, as in "lasting kill n1 for 10s"`)
	}
	s, err := c.parseFault(words)
	switch {
	case err != nil:
		return err
	case c.Quiet != nil:
		return fmt.Errorf("a lasting fault needs changes, but line %d has ended them", c.Quiet.Line)
	case nemesis.Of(s.Kind).Mode != nemesis.Overlapping:
		return fmt.Errorf("%s cannot be the lasting fault", s.Verb)
	case s.Length == 0:
		return errors.New(`a lasting fault needs a length, such as "for 10s"`)
	case slices.ContainsFunc(s.Victims, c.cluster.IsFar):
		return errors.New("a lasting fault cannot hit the far cluster")
	case slices.Min(s.Victims) < 1 || 2*len(s.Victims) >= c.cluster.Voters:
		return errors.New("a lasting fault must name a minority of the nodes by their ids")
	}
	c.Lasting = &s
	return nil
}
