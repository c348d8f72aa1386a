package native

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"floe/topics/subject"
	"floe/transport/delivery"
)

// A worker is a client's subscription in a durable queue group. This file has what its node does, and group_sender.go what
// the node with the backlog does.

// maxJobBytes limits the unanswered events of a client, from all topics and nodes. nats.go drops what exceeds 64 MiB.
const maxJobBytes = 32 << 20

// job is an event that a worker has not answered.
type job struct {
	token  token
	origin []byte
	worker *subscription
	size   int
	number int64 // from worker.work.begin
	since  int64 // when its time last started; see Budget.Now
	began  int64 // when it arrived, or when the job before it last got an answer
}

// jobs lists a client's jobs, oldest first. It is safe for concurrent use.
type jobs struct {
	// adding keeps the list in the order of the client's queue. A job that is listed too early would time out in the buffer.
	adding sync.Mutex

	mu        sync.Mutex
	list      []job
	bytes     int         // of those
	answered  token       // of the last answer
	restarted int64       // when the times of waiting jobs were last started again
	timer     *time.Timer // ends the jobs that time out; nil if it is not running
	ended     bool
}

// addJob reports false if the client can answer no more, or holds too much.
func (c *Client) addJob(j job) bool {
	c.jobs.mu.Lock()
	defer c.jobs.mu.Unlock()
	if c.jobs.ended || len(c.jobs.list) > 0 && c.jobs.bytes+j.size > maxJobBytes {
		return false
	}
	j.number = j.worker.work.begin()
	c.jobs.list = append(c.jobs.list, j)
	c.jobs.bytes += j.size
	if c.jobs.timer == nil {
		c.jobs.timer = time.AfterFunc(c.native.config.AckTimeout, c.endLateJobs)
	}
	return true
}

// endLateJobs counts the jobs that have timed out as failures of their workers. Their senders notice that by themselves.
func (c *Client) endLateJobs() {
	c.jobs.mu.Lock()
	defer c.jobs.mu.Unlock()
	timeout, now := c.native.config.AckTimeout, c.native.budget.Now()
	next := timeout
	c.jobs.list = slices.DeleteFunc(c.jobs.list, func(j job) bool {
		if left := timeout - time.Duration(now-j.since); left > 0 {
			next = min(next, left)
			return false
		}
		c.jobs.release(j)
		j.worker.work.noteEnd(j.number, true)
		j.worker.work.noteFailure(now)
		return true
	})
	if len(c.jobs.list) == 0 {
		c.jobs.list, c.jobs.timer = nil, nil
		return
	}
	c.jobs.timer.Reset(max(next, timeoutSlack))
}

// release undoes addJob, except that it leaves j.list to the caller. j.mu must be held.
func (j *jobs) release(ended job) {
	ended.worker.work.busy.Add(-1)
	j.bytes -= ended.size
}

// find returns the index of a job, or -1. j.mu must be held.
func (j *jobs) find(t token) int {
	return slices.IndexFunc(j.list, func(held job) bool { return held.token == t })
}

// remove needs j.mu.
func (j *jobs) remove(i int) {
	j.release(j.list[i])
	takeAt(&j.list, i)
}

// cancel removes a job that the client has not received.
func (j *jobs) cancel(t token) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if i := j.find(t); i >= 0 {
		j.remove(i)
	}
}

// took returns for how long the client has worked on a job: since it arrived, or since the last answer to an earlier one.
// Until then it may have waited in the client's buffer. The result is 0 for an unknown token.
func (j *jobs) took(t token, now int64) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	var began int64
	for _, earlier := range j.list {
		began = max(began, earlier.began)
		if earlier.token == t {
			return time.Duration(now - began)
		}
	}
	return 0
}

// noteAnswer records a verdict, and returns the later jobs whose time starts again. They have only waited in the client's
// buffer. That happens at most once per interval. An unknown token counts as earlier than all jobs, unless it repeats the last
// answer: a worker that has reconnected first works through the events of its old connection.
func (j *jobs) noteAnswer(t token, v verdict, now int64, interval time.Duration) (restarted []job) {
	j.mu.Lock()
	defer j.mu.Unlock()
	i := j.find(t)
	if i < 0 && t == j.answered {
		return nil
	}
	if v != verdictWorking {
		j.answered = t
	}
	later := j.list[i+1:]
	if len(later) > 0 {
		later[0].began = now
	}
	if len(later) > 0 && now-j.restarted >= int64(interval) {
		j.restarted = now
		for k := range later {
			later[k].since = now
		}
		restarted = slices.Clone(later)
	}
	switch {
	case i < 0:
	case v == verdictWorking:
		j.list[i].since = now
	default:
		j.conclude(i, v, now)
	}
	return restarted
}

// conclude removes a job that has its final verdict. j.mu must be held.
func (j *jobs) conclude(i int, v verdict, now int64) {
	work := &j.list[i].worker.work
	work.noteEnd(j.list[i].number, false)
	switch v {
	case verdictDone:
		work.noteAck()
	case verdictFailed:
		work.noteFailure(now)
	}
	j.remove(i)
}

// Acknowledge takes a client's message to a subject for which [IsAnswer] is true. The event may have gone to another client.
// Only the connection's reader may call it.
func (c *Client) Acknowledge(name []byte, answer Msg) {
	t, origin, ok := parseAnswerSubject(name)
	if !ok {
		return
	}
	c.Commit() // what the worker has published for the event comes first
	n := c.native
	v, detail := verdictOf(answer)
	now := n.budget.Now()
	if v == verdictFailed {
		detail = failureDetail(detail, c.jobs.took(t, now))
	}
	restarted := c.jobs.noteAnswer(t, v, now, min(time.Second, n.config.AckTimeout/10))
	n.answer(origin, t, v, detail, c.router.burst)
	for _, j := range restarted {
		n.answer(j.origin, j.token, verdictWorking, nil, c.router.burst)
	}
}

// FailUnconverted ends the attempt of an event that the client does not get, because it cannot be converted to JSON. That
// counts as a Nak. name is the event's reply subject, for which [IsAnswer] is true.
func (c *Client) FailUnconverted(name []byte, cause error) {
	t, origin, ok := parseAnswerSubject(name)
	if !ok {
		return
	}

	c.jobs.mu.Lock()
	if i := c.jobs.find(t); i >= 0 { // unlike an answer, it says nothing about the client's progress
		c.jobs.conclude(i, verdictFailed, c.native.budget.Now())
	}
	c.jobs.mu.Unlock()

	c.native.answer(origin, t, verdictFailed, failureDetail(markedDetail(unconvertedMark, []byte(cause.Error())), 0), nil)
}

// freePlaces tells the senders of a worker's jobs that it has left its group.
func (c *Client) freePlaces(worker *subscription) {
	if worker.work.busy.Load() == 0 {
		return
	}
	c.jobs.mu.Lock()
	defer c.jobs.mu.Unlock()
	held := slices.DeleteFunc(slices.Clone(c.jobs.list), func(j job) bool { return j.worker != worker })
	go func() { // the caller holds Native.mu
		for _, j := range held {
			c.native.answer(j.origin, j.token, verdictWorking, []byte(detailDraining), nil)
		}
	}()
}

// EndAnswers has the events of durable queue groups repeated that the client has not answered. Call it once its connection
// has no more input, which may be after [Client.Close].
func (c *Client) EndAnswers() {
	c.jobs.mu.Lock()
	list := c.jobs.list
	c.jobs.list, c.jobs.ended = nil, true
	if c.jobs.timer != nil {
		c.jobs.timer.Stop()
	}
	c.jobs.mu.Unlock()
	for _, j := range list {
		c.native.answer(j.origin, j.token, verdictLost, nil, nil)
	}
}

// worker returns the subscription that a route leads to.
func (s *subscription) worker() *subscription { return cmp.Or(s.parent, s) }

// leastBusy returns the route to the local member of a group that has the lowest rank, or nil. It chooses among equals at
// random, and leaves out the readers and those for which skip returns true. skip may be nil.
func leastBusy(matches []*subscription, group []byte, skip func(*subscription) bool, isRepeat bool, now int64) (best *subscription) {
	var least rank
	var equals int64
	for _, entry := range matches {
		if entry.members == nil || entry.group != string(group) {
			continue
		}
		entry.members.mu.RLock()
		for _, s := range entry.members.list {
			if s.isReader() {
				continue
			}
			own := s.worker().work.rank(isRepeat, 1, now)
			if best != nil && own.compare(least) > 0 || skip != nil && skip(s) {
				continue
			}
			if best == nil || own != least {
				least, equals = own, 0
			}
			equals++
			if rand.Int64N(equals) == 0 {
				best = s
			}
		}
		entry.members.mu.RUnlock()
	}
	return best
}

// giveWorker gives m to a local member of r.group among r.matches, or else ends its attempt. It tries the chosen member, unless
// that is nil, and then the least busy. bundle encodes m.
func (r *router) giveWorker(chosen *subscription, m *Msg, bundle *delivery.Event, now int64) error {
	t, origin, ok := parseAnswerSubject(m.Reply)
	if !ok {
		return errFrame
	}
	if !bytes.Equal(origin, r.origin) {
		r.origin = bytes.Clone(origin)
	}
	var refused []*subscription
	skip := func(s *subscription) bool { return slices.Contains(refused, s) || s.client.mayDropCopies() }
	for s := chosen; ; s = nil {
		if s == nil {
			s = leastBusy(r.matches, r.group, skip, t.isRepeat(), now)
		}
		if s == nil {
			break
		}
		if r.giveJob(s, job{token: t, origin: r.origin, worker: s.worker(), size: len(m.Data), since: now, began: now}, m, bundle) {
			return nil
		}
		refused = append(refused, s)
	}
	r.native.answer(origin, t, verdictUnsent, nil, nil)
	return nil
}

// giveJob lists a job and queues its message, and reports whether the member has taken it.
func (r *router) giveJob(s *subscription, j job, m *Msg, bundle *delivery.Event) bool {
	c := s.client
	c.jobs.adding.Lock()
	defer c.jobs.adding.Unlock()
	if !c.addJob(j) {
		return false
	}
	c.queue.endLimits() // the group's window limits its events, and its sender would not learn of a drop
	if c.put(s, r, []Msg{*m}, packing{bundle: bundle, isCopy: true}, j.since) > 0 {
		return true
	}
	c.jobs.cancel(j.token)
	return false
}

// receiveEvent handles one message of a bundle with hopsEvent.
func (r *router) receiveEvent(m *Msg) error {
	if !r.native.servesWorkers.Load() {
		r.native.servesWorkers.Store(true)
	}
	r.matches = r.native.subjects.Match(r.matches[:0], r.subject)
	defer clear(r.matches)
	bundle := envelope{subject: r.subject}.bundle([]Msg{*m})
	defer r.release(bundle)
	return r.giveWorker(nil, m, bundle, r.native.budget.Now())
}

// Workers counts the members of a queue group that subscribe to a topic, on all nodes that this one hears from. It leaves
// out those whose role keeps them from being workers.
func (n *Native) Workers(topic, group string) (count int) {
	for _, s := range n.subjects.Match(nil, subject.Append(nil, topic)) {
		if s.group == group && !s.isStalled() {
			count += int(s.workers())
		}
	}
	return count
}

// mayMissEvents reports whether this node has a subscriber that is neither a worker nor an inbox. A requester notices
// a missing reply itself. n.mu must be held.
func (n *Native) mayMissEvents() bool {
	g := n.config.Cluster.View().Graph
	for c := range n.clients {
		for _, s := range c.subs {
			topic, literal := subject.TopicName([]byte(s.Pattern))
			isWorker := literal && g.HasGroup(topic, s.group)
			if !isWorker && !s.awaitsReplies() {
				return true
			}
		}
	}
	return len(n.local) > 0
}
