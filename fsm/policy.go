package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"
	"time"

	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
)

// Replicas must agree on these limits, so they can change only with the cluster version.
const (
	// DefaultKeep is the [View.GraceOf] of a durable policy that sets no Keep. Below [Version12], it becomes its Keep.
	DefaultKeep = time.Hour

	maxPolicies   = 1024
	maxKeyName    = 200
	minPolicyTime = time.Millisecond
	maxPolicyTime = 87600 * time.Hour
)

// Reasons for refusing a change of the policies.
const (
	// ErrPolicy means that the policy is invalid or there are too many.
	ErrPolicy topics.Kind = "invalid policy"
	// ErrNoPolicy means that no policy has the pattern.
	ErrNoPolicy topics.Kind = "no such policy"
)

// Policy sets how the events of the topics that match a NATS pattern are delivered.
type Policy struct {
	Pattern string `codec:"p"`
	// Durable selects at-least-once delivery.
	Durable bool `codec:"d,omitempty"`
	// Keep, unless 0, is how long an unreachable subscriber, or a link whose target is gone, is kept. Without it, links
	// and named subscribers stay until a user removes them, which needs [Version12].
	Keep time.Duration `codec:"k,omitempty"`
	// MaxAge, unless 0, is how long an event may wait before it is dropped.
	MaxAge time.Duration `codec:"a,omitempty"`
	// Retry, unless 0, is how long an event that a durable subscriber fails on is repeated before it is set aside.
	Retry time.Duration `codec:"r,omitempty"`
	// Receipts makes floe answer each NATS request to the topic itself, once the event is on disk. It needs [Version11].
	Receipts bool `codec:"c,omitempty"`
	// Latest makes the topic hold the last event of each operation and key; see [View.LatestSince]. It needs [Version13].
	Latest bool `codec:"l,omitempty"`
	// Key, unless empty, names the parameter from which an event without floe.key gets its key. Dots lead to a member of a struct.
	// It needs Latest and [Version14].
	Key string `codec:"y,omitempty"`
}

// String returns the pattern, if any, and the flags of floe policy set.
func (p Policy) String() string {
	text := p.Pattern
	if p.Durable {
		text += " --durable"
	}
	if p.Keep != 0 {
		text += " --keep " + DurationText(p.Keep)
	}
	if p.Retry != 0 {
		text += " --retry " + DurationText(p.Retry)
	}
	if p.Receipts {
		text += " --receipts"
	}
	if p.Latest {
		text += " --latest"
	}
	if p.Key != "" {
		text += " --key " + p.Key
	}
	if p.MaxAge != 0 {
		text += " --max-age " + DurationText(p.MaxAge)
	}
	return strings.TrimPrefix(text, " ")
}

// Unlimited reports whether the policy keeps links and named subscribers until a user removes them.
func (p Policy) Unlimited() bool { return p.Durable && p.Keep == 0 }

// Grace is [View.GraceOf] for one policy. The result of [View.PolicyOf] is not enough for it.
func (p Policy) Grace() time.Duration {
	if p.Unlimited() {
		return DefaultKeep
	}
	return p.Keep
}

// KeepText returns the Keep of a durable policy as users see it.
func (p Policy) KeepText() string {
	if p.Unlimited() {
		return "unlimited"
	}
	return DurationText(p.Keep)
}

// DurationText formats a duration without trailing zero units: 1m instead of 1m0s. The digest of a policy contains it.
func DurationText(d time.Duration) string {
	return zeroUnits.Replace(d.String())
}

// zeroUnits is built once, because the status formats a duration for each absent subscriber.
var zeroUnits = strings.NewReplacer("h0m0s", "h", "m0s", "m")

var keyName = regexp.MustCompile(`^[A-Za-z_]\w*(\.[A-Za-z_]\w*)*$`)

// Check returns a *[Refusal] if the policy is invalid.
func (p Policy) Check() error {
	outOfRange := func(d time.Duration) bool { return d != 0 && (d < minPolicyTime || d > maxPolicyTime) }
	var problem string
	switch err := (&access.Grant{Who: access.Anonymous, Publish: []string{p.Pattern}}).Check(); {
	case err != nil:
		problem = errors.Unwrap(err).Error()
	case p.Keep != 0 && !p.Durable:
		problem = "--keep needs --durable"
	case p.Retry != 0 && !p.Durable:
		problem = "--retry needs --durable"
	case p.Receipts && !p.Durable:
		problem = "--receipts needs --durable"
	case p.Key != "" && !p.Latest:
		problem = "--key needs --latest"
	case p.Key != "" && (len(p.Key) > maxKeyName || !keyName.MatchString(p.Key)):
		problem = fmt.Sprintf("--key must name a parameter, such as name or point.id, in at most %d bytes", maxKeyName)
	case p.Latest && p.Durable:
		problem = "--latest and --durable exclude each other"
	case !p.Durable && !p.Latest && p.MaxAge == 0:
		problem = "it needs --durable, --latest or --max-age"
	case outOfRange(p.Keep) || outOfRange(p.Retry) || outOfRange(p.MaxAge):
		problem = fmt.Sprintf("a duration must be from %v to %s", minPolicyTime, DurationText(maxPolicyTime))
	default:
		return nil
	}
	return &Refusal{Kind: ErrPolicy, Name: fmt.Sprintf("%.100s", p.Pattern), Detail: problem}
}

// PolicyOf combines the policies that match a topic, which need not exist. It is durable or unlimited, or has receipts or
// Latest, if any is or does. It has the longest Keep and Retry and the shortest MaxAge. The result has no pattern, and is zero if no
// policy matches.
func (v *View) PolicyOf(topic string) (all Policy) {
	v.eachPolicyOf(topic, all.add)
	return all
}

// GraceOf returns how long a durable topic waits even if its policy is unlimited: for a subscriber whose identity is a
// UUID, for the renewal of a certificate, and for any receiver once the policy has ended. That is the longest Keep of its
// policies, where an unlimited one counts as [DefaultKeep]. It is 0 for an ordinary topic.
func (v *View) GraceOf(topic string) (longest time.Duration) {
	v.eachPolicyOf(topic, func(p Policy) { longest = max(longest, p.Grace()) })
	return longest
}

// eachPolicyOf visits the policies that match a topic.
func (v *View) eachPolicyOf(topic string, visit func(Policy)) {
	if len(v.Policies) == 0 {
		return
	}
	name := subject.Append(make([]byte, 0, 128), topic)
	visitMatching := func(policies []Policy) {
		for _, p := range policies {
			if subject.Matches(p.Pattern, name) {
				visit(p)
			}
		}
	}

	// A pattern that matches equals the name up to its first wildcard, so only a few ranges of the sorted list can.
	candidates := v.Policies
	for i := 0; i < len(name) && len(candidates) > fewPolicies; i++ {
		if i == 0 || name[i-1] == '.' {
			visitMatching(withByteAt(candidates, i, '*'))
			visitMatching(withByteAt(candidates, i, '>'))
		}
		candidates = withByteAt(candidates, i, name[i])
	}
	visitMatching(candidates)
}

// fewPolicies is how many policies are faster to try than to search.
const fewPolicies = 4

// withByteAt returns the policies whose pattern has b at index i. All patterns must be equal before that index, and sorted.
func withByteAt(policies []Policy, i int, b byte) []Policy {
	firstFrom := func(lowest int) int {
		return sort.Search(len(policies), func(n int) bool { return len(policies[n].Pattern) > i && int(policies[n].Pattern[i]) >= lowest })
	}
	return policies[firstFrom(int(b)):firstFrom(int(b)+1)]
}

// add combines p with another policy of its topic.
func (p *Policy) add(other Policy) {
	if p.Unlimited() || other.Unlimited() {
		p.Keep = 0
	} else {
		p.Keep = max(p.Keep, other.Keep)
	}
	p.Durable = p.Durable || other.Durable
	p.Receipts = p.Receipts || other.Receipts
	p.Latest = p.Latest || other.Latest
	p.Key = cmp.Or(p.Key, other.Key) // policies that overlap have the same
	p.Retry = max(p.Retry, other.Retry)
	if other.MaxAge > 0 && (p.MaxAge == 0 || other.MaxAge < p.MaxAge) {
		p.MaxAge = other.MaxAge
	}
}

// SetPolicy adds a policy, or replaces the one that has its pattern.
type SetPolicy struct {
	Policy Policy `codec:"p"`
}

// DropPolicy removes the policy that has a pattern.
type DropPolicy struct {
	Pattern string `codec:"p"`
}

// Kind implements [Op].
func (SetPolicy) Kind() Kind { return KindSetPolicy }

// Kind implements [Op].
func (DropPolicy) Kind() Kind { return KindDropPolicy }

// storedAt returns the policy as [SetPolicy] stores it at a cluster version.
func (p Policy) storedAt(version uint32) Policy {
	if p.Unlimited() && version < Version12 {
		p.Keep = DefaultKeep
	}
	return p
}

func (o SetPolicy) apply(d *draft) (Result, error) {
	if err := o.Policy.Check(); err != nil {
		return Result{}, err
	}
	d.Policies = put(d.Policies, o.Policy.storedAt(d.Version), func(p Policy) string { return p.Pattern })
	if len(d.Policies) > maxPolicies {
		return Result{}, &Refusal{Kind: ErrPolicy, Name: o.Policy.Pattern,
			Detail: fmt.Sprintf("a cluster has at most %d policies", maxPolicies)}
	}
	return Result{}, nil
}

func (o DropPolicy) apply(d *draft) (Result, error) {
	rest := filter(d.Policies, func(p *Policy) bool { return p.Pattern != o.Pattern })
	if len(rest) == len(d.Policies) {
		return Result{}, refuse(ErrNoPolicy, fmt.Sprintf("%.100s", o.Pattern))
	}
	d.Policies = rest
	return Result{Count: 1}, nil
}

// checkPolicies validates the policies of a snapshot.
func checkPolicies(all []Policy) error {
	for i, p := range all {
		if p.Check() != nil || i > 0 && all[i-1].Pattern >= p.Pattern {
			return fmt.Errorf("%w: policy %d is invalid or out of order", ErrSnapshot, i+1)
		}
	}
	return nil
}

// visiblePolicies returns those that can match a topic which a client with the permissions p may see.
func (v *View) visiblePolicies(p *access.Permissions) []Policy {
	return filter(v.Policies, func(policy *Policy) bool {
		return slices.ContainsFunc([]access.Action{access.Publish, access.Subscribe, access.Manage},
			func(a access.Action) bool { return len(p.Narrow(a, policy.Pattern)) > 0 })
	})
}

// settingChanges describes the first few changes of settings in a batch, for the history.
func settingChanges(b Batch, version uint32) string {
	const most = 20
	var texts []string
	for _, op := range b.Ops {
		if spec := op.Kind().spec(); op.Kind().isNamedInBatch(version) {
			texts = append(texts, fmt.Sprintf(spec.text, spec.subject(op)))
		}
	}
	if len(texts) > most {
		texts = append(texts[:most], fmt.Sprintf("change %d more settings", len(texts)-most))
	}
	return strings.Join(texts, ", ")
}

// isNamedInBatch reports whether, at a cluster version, the history describes an op of this kind that is part of a batch.
func (k Kind) isNamedInBatch(version uint32) bool {
	switch k {
	case KindSetPolicy, KindDropPolicy, KindSetCluster, KindDropCluster, KindChangeAccess:
		return version >= Version6
	case KindSetRelay, KindChangeListeners:
		return version >= Version12
	}
	return false
}

// setsPolicyOf reports whether the change set or removed a policy that matches a topic.
func (c *Change) setsPolicyOf(topic string) bool {
	pattern, _, _ := strings.Cut(c.Name, " ")
	return (c.Kind == KindSetPolicy || c.Kind == KindDropPolicy) && subject.Matches(pattern, subject.Append(nil, topic))
}
