// Package model is an independent reference model of floe's replicated state: topics, links, subscriptions, routes and
// MEIDs. It uses plain maps and shares only command decoding with floe. Start with [Model.Apply].
package model

import (
	"encoding/binary"
	"fmt"
	"maps"
	"strings"

	"floe/fsm"
	"floe/topics"
)

// Model is the replicated state at one log index. Use [New] or [From] to create one.
type Model struct {
	// Index is the index of the last applied entry.
	Index uint64 `json:"index"`
	// Topics maps names to ids, and Links maps FROM>TO to costs.
	Topics map[string]uint64 `json:"topics"`
	Links  map[string]int32  `json:"links"`
	// Subscriptions maps a topic and a subscriber identity to the subscription's serial number.
	Subscriptions map[string]uint64 `json:"subscriptions"`
	// Groups holds the keys of the subscriptions that are durable queue groups.
	Groups map[string]bool `json:"groups,omitempty"`
	// TakenOver maps the serial of a subscription to the index of its last take-over.
	TakenOver map[uint64]uint64 `json:"taken_over,omitempty"`
	// Serial is the last serial number assigned to a topic, link or subscription.
	Serial uint64 `json:"serial"`
	// Routes maps TYPE|SUBID to endpoint groups, and Owners maps MEIDs to their owners.
	Routes map[string]string `json:"routes"`
	Owners map[string]string `json:"owners"`
	// Version is the index of the last route change, or 0. Loaded is true once routes have been loaded.
	Version uint64 `json:"version"`
	Loaded  bool   `json:"loaded"`
	// MapOnly is set while only MEIDs have been loaded.
	MapOnly bool `json:"map_only,omitempty"`

	nextID uint64 // of the next topic that the current command creates, or 0 for the next serial
	made   map[topic]bool
	linked map[string][]string // keys of all links that each topic has ever had
	dedup  dedupTable
	loads  map[uint64][]fsm.RouteBlock
	parts  map[uint64]int
}

// LowestRandomID is above every topic id that is a serial number.
const LowestRandomID = 1 << 50

// topic identifies one incarnation of a topic name.
type topic struct {
	name string
	id   uint64
}

// Made reports whether a topic with this name and id was ever created.
func (m *Model) Made(name string, id uint64) bool { return m.made[topic{name, id}] }

// New returns the state before the first entry.
func New() *Model {
	return &Model{Topics: map[string]uint64{}, Links: map[string]int32{}, Subscriptions: map[string]uint64{},
		Groups: map[string]bool{}, Routes: map[string]string{}, Owners: map[string]string{}, made: map[topic]bool{}}
}

// From returns a model of the state in v, for replaying a log that starts from a snapshot.
func From(v *fsm.View) (*Model, error) {
	m := New()
	m.Index, m.Serial, m.Version, m.Loaded = v.Index, v.Graph.Serial(), v.Routes.Version, v.Routes.LoadedAt != 0
	m.MapOnly = v.Routes.MapOnly
	for t := range v.Graph.All() {
		m.Topics[t.Name] = uint64(t.ID)
		for _, l := range t.Links {
			if l.Remote != nil {
				continue
			}
			m.Links[t.Name+">"+v.Graph.ByID(l.To).Name] = l.Cost
		}
		for i := range t.Subscriptions {
			m.Subscriptions[subscriptionKey(t.Name, t.Subscriptions[i].Identity)] = t.Subscriptions[i].Serial
			m.noteTakeOver(t.Subscriptions[i].Serial, t.Subscriptions[i].TakenOver)
			if t.Subscriptions[i].Group != "" {
				m.Groups[subscriptionKey(t.Name, t.Subscriptions[i].Identity)] = true
			}
		}
	}
	for e := range v.Routes.Loaded.Table.All() {
		m.Routes[routeKey(e.Key.MType, e.Key.SubID)] = groupText(e.ByMEID, e.Groups)
	}
	for meid, owner := range v.Routes.Loaded.MEIDs.All() {
		m.Owners[meid] = owner
	}
	return m, nil
}

func subscriptionKey(topic string, id topics.Identity) string {
	return topic + "\x00" + id.Category + "\x00" + id.Name
}

// Remember records the request id of an entry that the snapshot already includes, so that a retry is detected.
func (m *Model) Remember(index uint64, data []byte) error {
	c, err := fsm.DecodeCommand(data)
	if err == nil {
		m.dedup.repeated(c, index)
	}
	return err
}

// Apply applies one command. It returns an error if the command cannot be decoded or the model does not support it. A
// refused command is not an error.
func (m *Model) Apply(index uint64, data []byte) error {
	c, err := fsm.DecodeCommand(data)
	if err != nil {
		return fmt.Errorf("index %d: %w", index, err)
	}
	m.Index = index
	if m.linked == nil {
		m.linked = map[string][]string{}
		for key := range m.Links {
			m.indexLink(key)
		}
	}
	if m.dedup.repeated(c, index) {
		return nil
	}
	m.nextID = 0
	if random := binary.BigEndian.Uint64(c.Request[8:]) >> 12; random != 0 {
		m.nextID = LowestRandomID + random
	}
	if _, err := m.apply(c.Op); err != nil {
		return fmt.Errorf("index %d: %w", index, err)
	}
	return nil
}

// apply applies op and reports whether it was accepted.
func (m *Model) apply(op fsm.Op) (bool, error) {
	switch o := op.(type) {
	case fsm.CreateTopic:
		return m.create(o.Name), nil
	case fsm.DestroyTopic:
		return m.destroy(o.Name), nil
	case fsm.Link:
		if o.Remote != nil {
			m.Serial++ // the federation workload makes each such link once, and checks it by its events
			return true, nil
		}
		return m.link(o), nil
	case fsm.Unlink:
		return m.unlink(o.From, strings.TrimPrefix(o.Target.Name, "topic.")), nil
	case fsm.Subscribe:
		return m.subscribe(o), nil
	case fsm.TakeOver:
		return m.takeOver(o), nil
	case fsm.Unsubscribe:
		return m.unsubscribe(o), nil
	case fsm.AddGroup:
		return m.addGroup(o), nil
	case fsm.SetGroup:
		return m.addGroup(fsm.AddGroup{Topic: o.Topic, Name: o.Name}), nil
	case fsm.DropGroup:
		return m.dropGroup(o), nil
	case fsm.Reap:
		m.reap(o)
	case fsm.Batch:
		return m.batch(o)
	case fsm.ChangeRoutes:
		return m.changeRoutes(o.Blocks, o.If)
	case fsm.StageRoutes:
		m.stage(o)
	case fsm.CommitRoutes:
		return m.commit(o)
	case fsm.ChangeFacts, fsm.StageRestore, fsm.CommitRestore:
		return false, fmt.Errorf("the model does not support a command of kind %d", op.Kind())
	}
	return true, nil // the remaining commands affect neither topics nor routes
}

func (m *Model) create(name string) bool {
	if _, exists := m.Topics[name]; exists {
		return false
	}
	m.Serial++
	id := m.Serial
	if m.nextID != 0 {
		id = m.nextID
		m.nextID++
	}
	m.Topics[name] = id
	if m.made == nil { // the model was decoded from JSON
		m.made = map[topic]bool{}
	}
	m.made[topic{name, id}] = true
	return true
}

func (m *Model) destroy(name string) bool {
	if _, exists := m.Topics[name]; !exists {
		return false
	}
	delete(m.Topics, name)
	for _, key := range m.linked[name] {
		delete(m.Links, key)
	}
	maps.DeleteFunc(m.Subscriptions, func(key string, _ uint64) bool { return strings.HasPrefix(key, name+"\x00") })
	maps.DeleteFunc(m.Groups, func(key string, _ bool) bool { return strings.HasPrefix(key, name+"\x00") })
	return true
}

func (m *Model) link(o fsm.Link) bool {
	_, from := m.Topics[o.From]
	_, to := m.Topics[o.To]
	key := o.From + ">" + o.To
	_, exists := m.Links[key]
	if !from || !to || exists && !o.Replace {
		return false
	}
	if !exists {
		m.Serial++
		m.indexLink(key)
	}
	m.Links[key] = o.Cost
	return true
}

func (m *Model) indexLink(key string) {
	from, to, _ := strings.Cut(key, ">")
	m.linked[from] = append(m.linked[from], key)
	m.linked[to] = append(m.linked[to], key)
}

func (m *Model) unlink(from, to string) bool {
	key := from + ">" + to
	_, exists := m.Links[key]
	delete(m.Links, key)
	return exists
}

func (m *Model) subscribe(o fsm.Subscribe) bool {
	key := subscriptionKey(o.Topic, o.Subscription.Identity)
	_, topic := m.Topics[o.Topic]
	_, exists := m.Subscriptions[key]
	if !topic || exists {
		return false
	}
	m.Serial++
	m.Subscriptions[key] = m.Serial
	return true
}

func (m *Model) unsubscribe(o fsm.Unsubscribe) bool {
	key := subscriptionKey(o.Topic, o.Identity)
	if _, topic := m.Topics[o.Topic]; !topic || m.Groups[key] {
		return false
	}
	delete(m.Subscriptions, key)
	return true
}

func groupIdentity(name string) topics.Identity {
	return topics.Identity{Category: "group", Name: name}
}

// addGroup assumes a valid name and a durable topic, because the model has no policies.
func (m *Model) addGroup(o fsm.AddGroup) bool {
	id := groupIdentity(o.Name)
	key := subscriptionKey(o.Topic, id)
	if m.subscribe(fsm.Subscribe{Topic: o.Topic, Subscription: topics.Subscription{Identity: id}}) {
		if m.Groups == nil { // the model was decoded from JSON
			m.Groups = map[string]bool{}
		}
		m.Groups[key] = true
	}
	return m.Groups[key]
}

func (m *Model) dropGroup(o fsm.DropGroup) bool {
	key := subscriptionKey(o.Topic, groupIdentity(o.Name))
	if !m.Groups[key] {
		return false
	}
	delete(m.Groups, key)
	delete(m.Subscriptions, key)
	return true
}

func (m *Model) takeOver(o fsm.TakeOver) bool {
	s := o.Subscription
	key := subscriptionKey(o.Topic, s.Identity)
	if m.Groups[key] || m.Subscriptions[key] != s.Serial || m.TakenOver[s.Serial] != s.TakenOver {
		return m.subscribe(fsm.Subscribe(o))
	}
	m.noteTakeOver(s.Serial, m.Index)
	return true
}

func (m *Model) noteTakeOver(serial, index uint64) {
	if index == 0 {
		return
	}
	if m.TakenOver == nil {
		m.TakenOver = map[uint64]uint64{}
	}
	m.TakenOver[serial] = index
}

func (m *Model) reap(o fsm.Reap) {
	for _, v := range o.Verdicts {
		for name, id := range m.Topics {
			key := subscriptionKey(name, v.Identity)
			if id == uint64(v.Topic) && !m.Groups[key] && m.Subscriptions[key] == v.Serial && m.TakenOver[v.Serial] == v.TakenOver {
				delete(m.Subscriptions, key)
			}
		}
	}
}

// batch applies all ops or none.
func (m *Model) batch(o fsm.Batch) (bool, error) {
	next := *m
	next.Topics, next.Links, next.Subscriptions = maps.Clone(m.Topics), maps.Clone(m.Links), maps.Clone(m.Subscriptions)
	next.Routes, next.Owners = maps.Clone(m.Routes), maps.Clone(m.Owners)
	next.Groups = maps.Clone(m.Groups)
	for _, part := range o.Ops {
		accepted, err := next.apply(part)
		if err != nil || !accepted {
			return false, err
		}
	}
	*m = next
	return true, nil
}

// dedupSize is the number of recent request ids that are kept to detect retries.
const dedupSize = 8192

// dedupTable detects retried requests.
type dedupTable struct {
	indexOf map[fsm.RequestID]uint64
	order   []fsm.RequestID
	evicted uint64 // highest log index of an evicted request
}

// repeated reports whether c must be ignored, because its request was already applied or because it is a retry whose
// original may have been evicted. Otherwise it records the request.
func (m *dedupTable) repeated(c fsm.Command, index uint64) bool {
	if c.Request == (fsm.RequestID{}) {
		return false
	}
	if _, known := m.indexOf[c.Request]; known || c.Repeat && c.Base < m.evicted {
		return true
	}
	if m.indexOf == nil {
		m.indexOf = map[fsm.RequestID]uint64{}
	}
	m.indexOf[c.Request] = index
	m.order = append(m.order, c.Request)
	if len(m.order) > dedupSize {
		m.evicted = max(m.evicted, m.indexOf[m.order[0]])
		delete(m.indexOf, m.order[0])
		m.order = m.order[1:]
	}
	return false
}
