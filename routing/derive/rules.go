package derive

import (
	"fmt"
	"slices"

	"floe/routing"
)

// Platform components that the rules refer to.
const (
	submgr = "SUBMAN"
	e2mgr  = "E2MAN"
)

// toE2Ts are the messages that the E2 manager sends to every E2T.
var toE2Ts = []string{
	"RIC_SCTP_CLEAR_ALL", "E2_TERM_KEEP_ALIVE_REQ", "RIC_E2_SETUP_RESP", "RIC_E2_SETUP_FAILURE",
	"RIC_SERVICE_UPDATE_ACK", "RIC_SERVICE_UPDATE_FAILURE",
	"RIC_E2NODE_CONFIG_UPDATE_ACK", "RIC_E2NODE_CONFIG_UPDATE_FAILURE", "RIC_E2_RESET_RESP",
}

// specialMessages have their own rules, so an xApp does not receive them merely by listing them in rxMessages.
var specialMessages = map[string]bool{
	"RIC_SUB_RESP": true, "RIC_SUB_FAILURE": true, "RIC_SUB_DEL_RESP": true, "RIC_SUB_DEL_FAILURE": true,
	"RIC_SUB_DEL_REQUIRED": true, "RIC_INDICATION": true, "RIC_CONTROL_ACK": true, "RIC_CONTROL_FAILURE": true,
	"A1_POLICY_REQ": true,
}

// ruleBuilder applies rtmgr's rules in order and collects the resulting records.
type ruleBuilder struct {
	config  Config
	records map[routing.Key][]routing.Record
	omitted []string
}

// routeSpec holds the sender and the destinations of a record.
type routeSpec struct {
	sender string // the sender's endpoint; empty for all senders
	byMEID bool
	groups [][]string
}

// add adds one record or, if it is invalid, records why it was omitted.
func (r *ruleBuilder) add(message string, subID int32, w routeSpec) {
	mtype, ok := r.config.number(message)
	if !ok {
		r.omit(message, subID, "no message of that name is known")
		return
	}
	if len(w.groups) > routing.MaxGroups {
		r.omit(message, subID, fmt.Sprintf("only the first %d of %d receivers get it, which is RMR's limit",
			routing.MaxGroups, len(w.groups)))
		w.groups = w.groups[:routing.MaxGroups]
	}
	key := routing.Key{MType: mtype, SubID: subID}
	record := routing.Record{Verb: routing.Route, Key: key, ByMEID: w.byMEID, Groups: w.groups}
	if w.sender != "" {
		record.Senders = []string{w.sender}
	}
	if err := record.Check(); err != nil {
		r.omit(message, subID, err.Error())
		return
	}
	r.records[key] = append(r.records[key], record)
}

func (r *ruleBuilder) omit(message string, subID int32, why string) {
	r.omitted = append(r.omitted, omission(message, subID, why))
}

func omission(message string, subID int32, why string) string {
	return fmt.Sprintf("%s, subscription id %d: %s", message, subID, why)
}

func unknownComponent(name string) string { return fmt.Sprintf("component %q is not known", name) }

// component returns the endpoint of a component. If the name is unknown, it records that the message's route was
// omitted.
func (r *ruleBuilder) component(name, message string, subID int32) (string, bool) {
	at, ok := r.config.component(name)
	if !ok {
		r.omit(message, subID, unknownComponent(name))
	}
	return at, ok
}

func to(endpoint string) [][]string { return [][]string{{endpoint}} }

// each puts every endpoint in its own group, so that each gets a copy.
func each(endpoints []string) [][]string {
	groups := make([][]string, len(endpoints))
	for i, e := range endpoints {
		groups[i] = []string{e}
	}
	return groups
}

func (r *ruleBuilder) platform(p PlatformRoute) {
	w := routeSpec{byMEID: p.ByMEID}
	var ok bool
	if p.Sender != "" {
		if w.sender, ok = r.component(p.Sender, p.Message, p.SubID); !ok {
			return
		}
	}
	if !p.ByMEID && p.Endpoint == "" {
		r.omit(p.Message, p.SubID, "it has neither an endpoint nor %meid")
		return
	}
	if !p.ByMEID {
		at, ok := r.component(p.Endpoint, p.Message, p.SubID)
		if !ok {
			return
		}
		w.groups = to(at)
	}
	r.add(p.Message, p.SubID, w)
}

func (r *ruleBuilder) e2ts(addresses []string) {
	if len(addresses) == 0 {
		return
	}
	for _, m := range toE2Ts {
		if at, ok := r.component(e2mgr, m, routing.AnySubID); ok {
			r.add(m, routing.AnySubID, routeSpec{sender: at, groups: each(addresses)})
		}
	}
	const reset = "RIC_E2_RESET_REQ"
	if at, ok := r.component(e2mgr, reset, routing.AnySubID); ok {
		r.add(reset, routing.AnySubID, routeSpec{groups: to(at)})
	}
}

// xapps adds the records for all xApps. Unless sharedAnswers is set, only the last xApp receives control responses that
// have no subscription id.
func (r *ruleBuilder) xapps(list []XApp, sharedAnswers bool, unreachable []string) {
	instances := r.usable(list)
	for _, in := range reachableLast(instances, unreachable) {
		if len(in.Tx)+len(in.Rx) > 0 {
			r.instance(in.Endpoint())
		}
	}
	if sharedAnswers {
		r.shareAnswers(instances)
	}
	r.policies(instances)
	r.between(instances)
}

// usable returns the instances that have a valid endpoint.
func (r *ruleBuilder) usable(list []XApp) []Instance {
	var instances []Instance
	for _, x := range list {
		for _, in := range x.Instances {
			if err := checkProgram(in.Endpoint()); err != nil {
				r.omitted = append(r.omitted, fmt.Sprintf("xApp %s, instance %q: %v", x.Name, in.Name, err))
				continue
			}
			instances = append(instances, in)
		}
	}
	return instances
}

func (r *ruleBuilder) instance(at string) {
	for _, m := range []string{"RIC_SUB_REQ", "RIC_SUB_DEL_REQ"} {
		if manager, ok := r.component(submgr, m, routing.AnySubID); ok {
			r.add(m, routing.AnySubID, routeSpec{sender: at, groups: to(manager)})
		}
	}
	r.add("RIC_CONTROL_REQ", routing.AnySubID, routeSpec{sender: at, byMEID: true})
	r.add("RIC_CONTROL_ACK", routing.AnySubID, routeSpec{groups: to(at)})
	r.add("RIC_CONTROL_FAILURE", routing.AnySubID, routeSpec{groups: to(at)})
}

// policies routes each A1 policy type to every xApp that supports it.
func (r *ruleBuilder) policies(instances []Instance) {
	receivers := map[int32][]string{}
	for _, in := range instances {
		for _, p := range in.Policies {
			receivers[p] = append(receivers[p], in.Endpoint())
		}
	}
	for _, p := range keysOf(receivers) {
		r.add("A1_POLICY_REQ", p, routeSpec{groups: each(sorted(receivers[p]))})
	}
}

// between adds the records for messages that xApps send to each other. If only one xApp receives a message type, the
// route is restricted to the xApps that list the type in txMessages, if there are any. If several xApps receive it,
// each gets a copy, and the route applies to every sender.
func (r *ruleBuilder) between(instances []Instance) {
	senders, receivers := map[string][]string{}, map[string][]string{}
	for _, in := range instances {
		for _, m := range in.Tx {
			senders[m] = append(senders[m], in.Endpoint())
		}
		for _, m := range in.Rx {
			if !specialMessages[m] {
				receivers[m] = append(receivers[m], in.Endpoint())
			}
		}
	}
	for _, m := range keysOf(receivers) {
		targets := sorted(receivers[m])
		from := slices.DeleteFunc(sorted(senders[m]), func(s string) bool { return s == targets[0] })
		if len(targets) > 1 || len(from) == 0 {
			from = []string{""}
		}
		for _, s := range from {
			r.add(m, routing.AnySubID, routeSpec{sender: s, groups: each(targets)})
		}
	}
}

// controlAnswers are the responses to RIC_CONTROL_REQ.
var controlAnswers = []string{"RIC_CONTROL_ACK", "RIC_CONTROL_FAILURE"}

// WithSharedAnswers switches to the newer rule for RIC_CONTROL_ACK and RIC_CONTROL_FAILURE: every xApp that sends
// control requests, or receives these responses, gets a copy. It returns the new facts and the routes that changed. The
// switch is a separate step because all replicas must make it at the same log entry. An [Export] does not record it.
func (f *Facts) WithSharedAnswers() (*Facts, routing.Changes, error) {
	next := *f.orEmpty()
	next.sharedAnswers = true
	if _, err := next.deriveRules(f.orEmpty()); err != nil {
		return nil, routing.Changes{}, err
	}
	changes := next.touched
	next.touched = routing.Changes{}
	return &next, changes, nil
}

// IsControlAnswer reports whether key routes control responses that have no subscription id.
func (c Config) IsControlAnswer(key routing.Key) bool {
	return slices.ContainsFunc(controlAnswers, func(message string) bool {
		mtype, _ := c.number(message) // both are well known
		return key == routing.Key{MType: mtype, SubID: routing.AnySubID}
	})
}

// shareAnswers routes each control response to all xApps that expect it, instead of only to the last xApp.
func (r *ruleBuilder) shareAnswers(instances []Instance) {
	for _, message := range controlAnswers {
		var receivers []string
		for _, in := range instances {
			if slices.Contains(in.Tx, "RIC_CONTROL_REQ") || slices.Contains(in.Rx, message) {
				receivers = append(receivers, in.Endpoint())
			}
		}
		if len(receivers) > 0 {
			r.add(message, routing.AnySubID, routeSpec{groups: each(sorted(receivers))})
		}
	}
}
