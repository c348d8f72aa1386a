// Package setaside lists, reads, replays and discards the failed events of a cluster.
//
// The node that has a file does the work, in short steps that a client repeats. A request names the end that the file had
// when it was listed, so it never touches an event that has failed since, or has failed again. It also names the topic for
// which its caller was authorized, and the node refuses the events of another topic.
package setaside

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/fsm"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/eventjson"
	"floe/transport/http/internal/plan"
	"floe/transport/ice/proto"
	"floe/transport/internal/failed"
)

// readBytes limits the result of one read.
const readBytes = 1 << 20

// Node works on the files and orphans of this node.
type Node struct {
	ID      string
	Dir     *failed.Dir
	Orphans Orphans
	View    func() *fsm.View
	// Redeliver gives an event to the receiver that it names. The context has a [delivery.Burst].
	Redeliver func(context.Context, api.Publish) error
	// CheckPresent returns an error if the receiver that an event names is absent.
	CheckPresent func(context.Context, api.Publish) error
}

// Selection names events of one file, with the values of an [api.FailedFile].
type Selection struct {
	Node  string
	Topic *string
	failed.Span
}

func (n *Node) list(ctx context.Context) (files []api.FailedFile, err error) {
	n.Dir.Measure()
	for _, f := range n.Dir.Files() {
		r, err := n.Dir.Open(f.Span().ID)
		switch {
		case err == nil:
			files = append(files, n.describe(r.File, firstAddress(r)))
			r.Close()
		case !errors.Is(err, failed.ErrGone): // a request for its events reports the error
			files = append(files, n.describe(f, address{}))
		}
	}
	orphans, err := n.Orphans.Orphans(ctx)
	for _, o := range orphans {
		files = append(files, n.describeOrphan(o))
	}
	slices.SortStableFunc(files, func(a, b api.FailedFile) int { return cmp.Compare(a.Path, b.Path) })
	return files, err
}

// address has the fields of a line that select its receiver.
type address struct{ Topic, Subscriber, Link *string }

// firstAddress returns the address of a file's first event, which is zero if that cannot be read.
func firstAddress(r *failed.Reader) (a address) {
	if err := json.NewDecoder(r.Lines()).Decode(&a); err != nil {
		return address{}
	}
	return a
}

func (n *Node) describe(f failed.File, a address) api.FailedFile {
	span := f.Span()
	out := api.FailedFile{Node: n.ID, Path: f.Path, Topic: a.Topic, Link: f.Kind().Link, Cause: api.CauseRefused, Events: f.Events,
		ID: span.ID, From: span.From, To: span.To}
	if f.Kind().TooLarge {
		out.Cause = api.CauseTooLarge
	}
	if a.Subscriber == nil && a.Link == nil && a.Topic != nil {
		a.Subscriber = n.subscriberOf(f, *a.Topic)
	}
	n.nameReceiver(&out, a)
	return out
}

// nameReceiver sets the Receiver and Group of a listed file.
func (n *Node) nameReceiver(out *api.FailedFile, a address) {
	if receiver := cmp.Or(a.Subscriber, a.Link); receiver != nil {
		out.Receiver = *receiver
	}
	if a.Link != nil && a.Topic != nil {
		out.Receiver = n.linkName(*a.Topic, *a.Link)
	} else if id, err := proto.ParseIdentity(out.Receiver); err == nil && a.Topic != nil {
		if s := n.View().Graph.FindSubscription(*a.Topic, topics.Identity(id)); s != nil {
			out.Group = s.Group
		}
	}
}

// linkName returns the name under which floe links shows the target with an identity, also after the link is gone.
func (n *Node) linkName(topic, identity string) string {
	id, err := proto.ParseIdentity(identity)
	if err != nil {
		return identity
	}
	view, target := n.View(), topics.Identity(id)
	link := cmp.Or(view.Graph.FindLink(topic, target), &topics.Link{Remote: &topics.Remote{Identity: target}})
	name, _ := plan.LinkName(view, *link)
	return name
}

// subscriberOf returns the current subscriber that a file is named after, or nil. Lines from before cluster version 8 do
// not name their receiver.
func (n *Node) subscriberOf(f failed.File, topic string) *string {
	t := n.View().Graph.Topic(topic)
	if t == nil || f.Kind().Link {
		return nil
	}
	for _, s := range t.Subscriptions {
		label := s.Identity.Name
		if s.Identity.Category != "" {
			label = s.Identity.Category + "/" + label
		}
		if f.Kind().Mark(n.Dir.Path(topic, label)) == f.Path {
			return new(proto.Identity(s.Identity).String())
		}
	}
	return nil
}

// covers reports whether the caller was authorized for a topic, which is nil if it is unknown.
func (s Selection) covers(topic *string) bool {
	if s.Topic == nil {
		return true
	}
	return topic != nil && *topic == *s.Topic
}

var errOtherTopic = &api.Error{Kind: api.Changed, Message: "the next event of the file is not of this topic"}

// read returns the first bytes of a selection.
func (n *Node) read(ctx context.Context, s Selection) (api.FailedData, error) {
	if o, found := n.Orphans.Orphan(s.ID); found {
		return n.readOrphan(ctx, s, o)
	}
	data, err := n.readFile(s)
	return api.FailedData{Data: data, Last: s.From+int64(len(data)) == s.To}, err
}

// replay returns events of a selection to their receiver, for about the time of step.
func (n *Node) replay(ctx context.Context, s Selection, step time.Duration) (api.FailedRemoved, error) {
	if o, found := n.Orphans.Orphan(s.ID); found {
		return removeOrphan(s, o, func() (int, error) { return n.replayOrphan(ctx, o) })
	}
	return n.remove(ctx, s, step, n.newReplay())
}

// discard deletes events of a selection, for about the time of step.
func (n *Node) discard(ctx context.Context, s Selection, step time.Duration) (api.FailedRemoved, error) {
	if o, found := n.Orphans.Orphan(s.ID); found {
		return removeOrphan(s, o, func() (int, error) { return n.Orphans.DiscardOrphan(o.ID) })
	}
	return n.remove(ctx, s, step, discardLine)
}

// readFile stops before a line that the selection does not cover.
func (n *Node) readFile(s Selection) ([]byte, error) {
	r, err := n.Dir.Open(s.ID)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := r.Bytes(s.From, s.From+min(s.To-s.From, readBytes))
	if err != nil || s.Topic == nil || len(data) == 0 {
		return data, err
	}
	lines, at, err := r.LinesAround(s.From)
	if err != nil {
		return nil, err
	}
	for at < s.From+int64(len(data)) {
		line, err := lines.ReadBytes('\n')
		if lacksNewline := err == io.EOF && len(line) > 0; err != nil && !lacksNewline {
			return nil, err
		}
		switch {
		case s.covers(topicOf(line)) || len(bytes.TrimSpace(line)) == 0:
			at += int64(len(line))
		case at > s.From:
			return data[:at-s.From], nil
		default:
			return nil, errOtherTopic
		}
	}
	return data, nil
}

// topicOf returns nil for a damaged line.
func topicOf(line []byte) *string {
	var a address
	_ = json.Unmarshal(line, &a) // sets nothing if the syntax is wrong
	return a.Topic
}

// lineUser does something with a line before it is removed.
type lineUser func(ctx context.Context, s Selection, f failed.File, line []byte) error

// errStepFull is the result of a lineUser that leaves its line to the next step.
var errStepFull = errors.New("the step is full")

// remove passes the selected lines to use for about the time of step, or until it fails. It removes the lines that use has
// accepted, once the events that it has published are stored. The result is valid after an error too.
func (n *Node) remove(ctx context.Context, s Selection, step time.Duration, use lineUser) (api.FailedRemoved, error) {
	var result api.FailedRemoved
	var refusal error
	stop := time.Now().Add(step)
	err := n.Dir.Take(ctx, s.ID, func(r *failed.Reader) (taken failed.Taken, err error) {
		if !s.covers(firstAddress(r).Topic) {
			return taken, errOtherTopic
		}
		var burst delivery.Burst
		publishing, lines := delivery.WithBurst(ctx, &burst), r.Lines()
		selected := min(s.To, r.Span().To) - r.Span().From
		for taken.Bytes < selected && !result.More {
			line, err := lines.ReadBytes('\n')
			if lacksNewline := err == io.EOF && len(line) > 0; err == nil || lacksNewline {
				err = use(publishing, s, r.File, line)
			}
			if errors.Is(err, errStepFull) {
				result.More = true
				break
			}
			if err != nil {
				refusal = err
				break
			}
			taken.Lines++
			taken.Bytes += int64(len(line))
			result.More = taken.Bytes < selected && !time.Now().Before(stop)
		}
		result.Events = taken.Lines
		return taken, burst.Confirm(ctx)
	})
	if err != nil {
		return api.FailedRemoved{}, err
	}
	return result, refusal
}

func discardLine(_ context.Context, s Selection, _ failed.File, line []byte) error {
	if topic := topicOf(line); topic != nil && !s.covers(topic) { // a damaged line goes with its file
		return errOtherTopic
	}
	return nil
}

// A step replays stepEvents events, which an interruption may repeat. Each step rewrites the file, so it takes one part in
// stepParts of a larger file.
const (
	stepEvents = 1000
	stepParts  = 10
)

// replayStep is the state of one request to replay.
type replayStep struct {
	*Node
	events  int
	present failed.Addressee // the subscriber that was checked last
}

// newReplay returns the lineUser for one step.
func (n *Node) newReplay() lineUser { return (&replayStep{Node: n}).replayLine }

func (r *replayStep) replayLine(ctx context.Context, s Selection, f failed.File, line []byte) error {
	if r.events >= max(stepEvents, f.Events/stepParts) {
		return errStepFull
	}
	if len(bytes.TrimSpace(line)) == 0 {
		return nil
	}
	var recorded struct {
		api.Publish
		Time eventjson.Time `json:"time"` // a user may have edited the file
	}
	if err := json.Unmarshal(line, &recorded); err != nil {
		return &api.Error{Kind: api.BadRequest, Message: fmt.Sprintf("the next line of the file is not an event: %v", err)}
	}
	event := recorded.Publish
	if !s.covers(&event.Topic) {
		return errOtherTopic
	}
	if event.Subscriber == nil && event.Link == nil {
		event.Subscriber = r.subscriberOf(f, event.Topic)
		if event.Subscriber == nil {
			return &api.Error{Kind: api.NoSubscriber,
				Message: fmt.Sprintf("the event names no receiver, and its file belongs to no subscriber of topic %q", event.Topic)}
		}
	}
	if err := r.checkReceiver(ctx, event); err != nil {
		return err
	}
	r.events++
	return r.Redeliver(ctx, event)
}

// checkReceiver keeps the only copy of an event from a topic that is not durable, and from an absent subscriber.
func (r *replayStep) checkReceiver(ctx context.Context, event api.Publish) error {
	if v := r.View(); v.Graph.Topic(event.Topic) != nil && !v.PolicyOf(event.Topic).Durable {
		pattern := shellescape.Quote(string(subject.Append(nil, event.Topic)))
		return &api.Error{Kind: api.NoSuchPolicy, Message: fmt.Sprintf("topic %q is not durable, so it could lose the events; "+
			"first run floe policy set --durable -- %s", event.Topic, pattern)}
	}
	if event.Subscriber == nil {
		return nil
	}
	to := failed.Addressee{Topic: event.Topic, Subscriber: *event.Subscriber}
	if to == r.present {
		return nil
	}
	if err := r.CheckPresent(ctx, event); err != nil {
		return err
	}
	r.present = to
	return nil
}

// NoReceiver returns the error for an event whose topic lacks the one receiver that the event names.
func NoReceiver(event api.Publish, to delivery.Recipient) error {
	refuse := func(kind api.Kind, receiver, name, remedy string) error {
		return &api.Error{Kind: kind,
			Message: fmt.Sprintf("the event is only for the %s %q, which topic %q does not have%s", receiver, name, event.Topic, remedy)}
	}
	if to.Link {
		return refuse(api.NoSuchLink, "link to", *event.Link, "")
	}
	if _, ok := topics.GroupName(*event.Subscriber); ok {
		add := shellescape.QuoteCommand([]string{event.Topic, to.Identity.Name})
		return refuse(api.NoSubscriber, "queue group", to.Identity.Name, "; first run floe group add -- "+add)
	}
	return refuse(api.NoSubscriber, "subscriber", *event.Subscriber, "")
}
