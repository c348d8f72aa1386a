package config

import (
	"cmp"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"floe/transport/ice/proto"
)

const floePrefix = "Floe."

// These are the defaults of --ice-heartbeat and --ice-read-timeout. Ice's timeout properties can only lower the
// heartbeat, and can only raise the read timeout.
const (
	DefaultHeartbeat   = 25 * time.Second
	DefaultReadTimeout = time.Minute
)

func (s *scope) service() *Service {
	out := &Service{
		Name: s.name, Instance: cmp.Or(s.text(s.prefix+"InstanceName"), "IceStorm"),
		Database: strings.TrimSuffix(s.prefix, "."),
		Manager:  s.adapter(s.prefix + "TopicManager"), Publish: s.adapter(s.prefix + "Publish"),
		UDPBuffer: s.number("Ice.UDP.RcvSize", 0), Communicator: s.communicator(),
	}
	out.From, out.DatabaseFrom, out.Version, out.Timeouts = s.from, s.own("LMDB.Path"), s.version, s.timeouts()
	if s.prefix != s.name+"." && s.configures(s.name) {
		out.Database37 = s.name
		if e := s.properties[s.name+".LMDB.Path"]; e != nil {
			out.Database37 = e.locate(e.Value)
		}
	}
	if e := s.own("LMDB.Path"); e != nil {
		out.Database = e.locate(e.Value)
		if info, err := os.Stat(out.Database); err != nil || !info.IsDir() {
			e.Caution(Honoured, "%s is not an existing directory, so no topics can be imported from it", out.Database)
		}
	}
	s.planFreeze(out)
	for _, e := range s.under(floePrefix) {
		if serviceRow(e.Name, s.prefix) == nil && e.Name != versionProperty { // the service may be named Floe
			out.set(e.Name[len(floePrefix):], e.Value, e)
		}
	}
	out.set("ice-instance", out.Instance, s.own("InstanceName"))
	if locator, from := s.defaultLocator(); !locator.IsNull() {
		out.set("ice-locator", locator.String(), from)
	}
	if s.number(s.prefix+"Transient", 0) > 0 {
		out.Transient = s.own("Transient")
	}
	s.planIntervals(out)
	s.planQueue(out)
	s.planMessageSize(out)
	s.planReadTimeout(out)
	if period, from := s.heartbeat(out.Manager.Name, out.Publish.Name); from != nil {
		out.set("ice-heartbeat", period.String(), from)
	}
	s.planReplica(out)
	return out
}

// freezeEntryPoint matches the entry point of an IceStorm from before Ice 3.7.
var freezeEntryPoint = regexp.MustCompile(`IceStormService,3\.?[0-6]\b`)

// planFreeze recognizes the configuration of Ice 3.6 and older, whose database is a Freeze environment that is named
// after the service.
func (s *scope) planFreeze(out *Service) {
	out.Freeze = s.properties["Freeze.DbEnv."+s.name+".DbHome"]
	switch {
	case s.own("LMDB.Path") != nil:
	case out.Freeze != nil:
		out.FreezeHome = out.Freeze.locate(out.Freeze.Value)
	case freezeEntryPoint.MatchString(s.from.Value):
		out.Freeze = s.from
	}
	if entryVersion.MatchString(s.from.Value) && !freezeEntryPoint.MatchString(s.from.Value) && out.Freeze != nil {
		out.Freeze.Verdict = Irrelevant
		out.Freeze.Mark(Irrelevant, "IceStorm ignores it since Ice 3.7; floe only keeps using a state that is already there")
		out.FreezeLeftover = out.Freeze
		out.Freeze = nil
	}
}

// own returns one of the service's own properties, or nil.
func (s *scope) own(name string) *Entry { return s.properties[s.prefix+name] }

// set records a flag value that comes from the given entry. It does nothing if the entry is nil, which means that the
// property is not set.
func (s *Service) set(flag, value string, from *Entry) {
	if from != nil {
		s.Flags = append(s.Flags, Flag{flag, value, from})
	}
}

func (s *scope) planIntervals(out *Service) {
	for _, t := range []struct {
		flag, property string
		unit           time.Duration
	}{
		{"flush-interval", "Flush.Timeout", time.Millisecond},
		{"discard-interval", "Discard.Interval", time.Second},
		{"send-timeout", "Send.Timeout", time.Millisecond},
	} {
		if n := s.number(s.prefix+t.property, 0); n > 0 {
			out.set(t.flag, (time.Duration(n) * t.unit).String(), s.own(t.property))
		} else if t.flag == "discard-interval" && s.number(s.prefix+t.property, 1) <= 0 {
			out.set(t.flag, "1ms", s.own(t.property)) // less than the delay of any retry, so every failure counts
		} else if t.flag == "send-timeout" {
			s.own(t.property).Mark(Honoured, "a send to an Ice subscriber has no time limit")
		} else {
			s.own(t.property).Mark(Unsupported, "floe needs a positive integer; --%s keeps its value", t.flag)
		}
	}
}

func (s *scope) planQueue(out *Service) {
	size, policy := s.own("Send.QueueSizeMax"), s.own("Send.QueueSizeMaxPolicy")
	switch s.text(s.prefix + "Send.QueueSizeMaxPolicy") {
	case "DropEvents":
		out.set("queue-policy", "drop-oldest", policy)
	case "", "RemoveSubscriber":
	default:
		policy.Mark(Unsupported, "expected RemoveSubscriber or DropEvents; the value is ignored")
	}
	n := s.number(s.prefix+"Send.QueueSizeMax", -1)
	if n < 1 {
		size.Caution(Honoured, "no limit for each subscriber; --queue-memory and --spool-bytes limit all backlogs together")
		return
	}
	out.set("queue-events", strconv.Itoa(n), size)
	if policy == nil || policy.Value != "DropEvents" {
		out.set("queue-policy", "remove-subscriber", size)
	}
}

// messageSize parses a limit in KiB and returns it in bytes, or 0 if it is not set.
func (s *scope) messageSize(name string) int {
	const unlimited = math.MaxInt32 >> 10
	n, err := strconv.ParseInt(s.text(name), 10, 32)
	if err != nil {
		s.properties[name].Mark(Refused, "expected a number of KiB")
		return 0
	}
	if n < 1 || n > unlimited {
		n = unlimited
	}
	return int(n) << 10
}

// planMessageSize sets --message-size-max high enough for the node to send the largest event that it accepts.
func (s *scope) planMessageSize(out *Service) {
	size, from := cmp.Or(s.messageSize("Ice.MessageSizeMax"), proto.DefaultMaxSize), s.properties["Ice.MessageSizeMax"]
	if out.Publish.MessageSizeMax > size {
		out.Manager.MessageSizeMax = cmp.Or(out.Manager.MessageSizeMax, size)
		size, from = out.Publish.MessageSizeMax, s.own("Publish.MessageSizeMax")
		out.Publish.MessageSizeMax = 0
	}
	out.set("message-size-max", strconv.Itoa(size>>10)+"KiB", from)
}

// heartbeat returns half of the shortest idle timeout, and the entry that sets that timeout. If the default heartbeat
// is shorter, it returns the default and nil.
func (s *scope) heartbeat(adapters ...string) (period time.Duration, from *Entry) {
	names := []string{"Ice.Connection.Client.IdleTimeout", "Ice.Connection.Server.IdleTimeout",
		"Ice.ACM.Timeout", "Ice.ACM.Client.Timeout", "Ice.ACM.Server.Timeout"}
	for _, a := range adapters {
		names = append(names, a+".Connection.IdleTimeout", a+".ACM.Timeout")
	}
	period = DefaultHeartbeat
	for _, name := range names {
		if half := time.Duration(s.number(name, 0)) * time.Second / 2; half > 0 && half < period {
			period, from = half, s.properties[name]
		}
	}
	return period, from
}

// planReadTimeout raises --ice-read-timeout to the longest timeout that applies to publishers' connections.
func (s *scope) planReadTimeout(out *Service) {
	longest, from := DefaultReadTimeout, (*Entry)(nil)
	raise := func(milliseconds int, e *Entry) {
		if d := time.Duration(milliseconds) * time.Millisecond; d > longest {
			longest, from = d, e
		}
	}
	for _, name := range []string{"Ice.Default.Timeout", "Ice.Override.Timeout"} {
		raise(s.number(name, 0), s.properties[name])
		if e := s.properties[name]; e != from {
			e.Caution(Honoured, "floe never lowers or disables its timeouts for this; see --ice-read-timeout and --send-timeout")
		}
	}
	for _, e := range out.Publish.Endpoints {
		raise(int(e.Timeout), out.Publish.From)
	}
	out.set("ice-read-timeout", longest.String(), from)
}
