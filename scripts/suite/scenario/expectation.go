package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/scripts/suite/schedule"
)

// Expectation is an "expect" line. It is evaluated from At for at most Limit, while the later steps go on.
type Expectation struct {
	Line int
	// Text is the line without its time and the word "expect".
	Text      string
	At, Limit time.Duration
	Condition Condition
	// Nodes holds the nodes after the word "at", or nil.
	Nodes []int
	// Throughout is set if the condition must hold for all of Limit, instead of once within it.
	Throughout bool
	// Count is the number of Voters, or the most deliveries that may be Lost.
	Count int
}

// Condition is what an expectation tests.
type Condition string

// The conditions; see docs/operate/failure-testing.md.
const (
	Changes    Condition = "changes"
	NoChanges  Condition = "no changes"
	Events     Condition = "events"
	Messages   Condition = "messages"
	Ready      Condition = "ready"
	Leader     Condition = "leader"
	NewLeader  Condition = "new leader"
	Voters     Condition = "voters"
	NoEvents   Condition = "no events"
	NoMessages Condition = "no messages"
	NoLeader   Condition = "no leader"
	NotReady   Condition = "not ready"
	Links      Condition = "links"
	Lost       Condition = "events lost"
)

// opposites maps each condition that denies another to that one.
var opposites = map[Condition]Condition{
	NoChanges: Changes, NoEvents: Events, NoMessages: Messages, NoLeader: Leader, NotReady: Ready,
}

// Positive returns the condition without its negation, and whether it had one.
func (c Condition) Positive() (positive Condition, negated bool) {
	positive, negated = opposites[c]
	return cmp.Or(positive, c), negated
}

// ExpectationSyntax is the help text on expectations.
const ExpectationSyntax = "expect changes|events|messages|links|ready|leader|new leader|N voters [at NODE...] within|for TIME, " +
	"or expect no changes|no events|no messages|no leader|not ready [at NODE...] for TIME, " +
	"or expect no|at most N events lost"

func (c *compiler) addExpectation(words []string) error {
	e := Expectation{Line: c.line, Text: strings.Join(words, " "), At: c.now}
	if err := c.parseExpectation(words, &e); err != nil {
		return fmt.Errorf("%w; the syntax is: %s", err, ExpectationSyntax)
	}
	if len(c.Steps) == 0 && (slices.Contains(e.Nodes, schedule.Victims) || slices.Contains(e.Nodes, schedule.Others)) {
		return errors.New("victims and others refer to the latest fault, but none precedes this line")
	}
	if len(c.Steps) == 0 && e.Condition == NewLeader {
		return errors.New("new leader refers to the leader before the latest fault, but no fault precedes this line")
	}
	if slices.Contains(e.Nodes, schedule.Others) && len(c.Steps[len(c.Steps)-1].Victims) == len(c.cluster.Names) {
		return errors.New("there are no others, because the latest fault hit all nodes")
	}
	if positive, _ := e.Condition.Positive(); positive == Changes && c.Quiet != nil {
		return fmt.Errorf("this expectation makes changes, but line %d has ended them", c.Quiet.Line)
	}
	c.Expectations = append(c.Expectations, e)
	return nil
}

func (c *compiler) parseExpectation(words []string, e *Expectation) (err error) {
	if len(words) < 3 {
		return errors.New("the expectation is incomplete")
	}
	if slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, "lost") }) {
		return parseLoss(words, e)
	}
	words, keyword, limit := words[:len(words)-2], strings.ToLower(words[len(words)-2]), words[len(words)-1]
	if i := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, "at") }); i >= 0 {
		if e.Nodes, err = c.parseObservers(words[i+1:]); err != nil {
			return err
		}
		words = words[:i]
	}
	text := strings.TrimSuffix(strings.ToLower(strings.Join(words, " ")), " resume")
	e.Condition = Condition(strings.TrimPrefix(text, "a "))
	if count, found := strings.CutSuffix(text, " "+string(Voters)); found {
		if e.Count, err = strconv.Atoi(count); err != nil || e.Count < 1 || e.Count > len(c.cluster.Names)+1 { // with a spare node
			return fmt.Errorf("invalid number of voters %q", count)
		}
		e.Condition = Voters
	} else if p, _ := e.Condition.Positive(); !slices.Contains([]Condition{Changes, Events, Messages, Links, Ready, Leader, NewLeader}, p) {
		return fmt.Errorf("unknown expectation %q", text)
	}
	e.Throughout = keyword == "for"
	switch _, negated := e.Condition.Positive(); {
	case negated && !e.Throughout:
		return errors.New(`the line must end in "for TIME"`)
	case keyword != "within" && !e.Throughout:
		return errors.New(`the line must end in "within TIME" or "for TIME"`)
	}
	if e.Limit, err = parseTime(limit); err == nil && e.Limit == 0 {
		err = errors.New("the time must not be 0")
	}
	return err
}

var lossSyntax = regexp.MustCompile(`^(?:no|at most (\d+|\d{1,3}(?:,\d{3})+)) events? lost$`)

// parseLoss reads a limit on the lost events.
func parseLoss(words []string, e *Expectation) (err error) {
	text := strings.ToLower(strings.Join(words, " "))
	if strings.Contains(text, "message") {
		return errors.New(`only lost events are counted; for RMR messages, use "expect messages for TIME"`)
	}

	m := lossSyntax.FindStringSubmatch(text)
	if m == nil {
		return errors.New("a limit on lost events takes a whole number, and covers all nodes and the whole run")
	}
	e.Condition = Lost
	if e.Count, err = strconv.Atoi(cmp.Or(strings.ReplaceAll(m[1], ",", ""), "0")); err != nil {
		return fmt.Errorf("invalid number of events %q", m[1])
	}
	return nil
}

// parseObservers reads the nodes at which a condition is tested.
func (c *compiler) parseObservers(words []string) ([]int, error) {
	if len(words) == 0 {
		return nil, errors.New(`a node must follow "at"`)
	}
	if group, found := map[string]int{"victims": schedule.Victims, "others": schedule.Others}[words[0]]; found {
		if len(words) > 1 {
			return nil, fmt.Errorf("unexpected %q after %s", words[1], words[0])
		}
		return []int{group}, nil
	}
	return c.cluster.ParseNodes(words)
}
