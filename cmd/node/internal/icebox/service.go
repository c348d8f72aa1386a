package icebox

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/icebox/iceimport"
	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// newLaunch merges a service with the given flags, which override it. planAddresses completes the launch.
func newLaunch(given, own *pflag.FlagSet, service *iceconfig.Service, icebox bool) *Launch {
	l := &Launch{Flags: own, service: *service, InPlace: icebox}
	l.location = iceimport.Configured(service)
	l.Flags.VisitAll(func(f *pflag.Flag) {
		if from := given.Lookup(f.Name); from.Changed {
			f.Changed, _ = true, f.Value.Set(from.Value.String()) // already validated
		}
	})
	for _, f := range service.Flags {
		l.applyProperty(f)
	}
	l.planTimeouts()
	l.planListeners()
	l.planRegistration()
	l.planReplica()
	l.planData()
	return l
}

// planAddresses decides where the node listens. olderData is set if any node of the process has older data.
func (l *Launch) planAddresses(olderData bool) {
	l.olderData = l.InPlace && olderData
	adapters := []*iceconfig.Adapter{&l.service.Manager, &l.service.Publish}
	if l.admin != nil {
		adapters = append(adapters, &l.admin.Object, &l.admin.Manager)
	}
	for _, a := range adapters {
		l.explainEndpoints(a)
		if l.InPlace && !l.olderData {
			a.Endpoints = onEveryAddress(a.Endpoints)
		}
	}
	if r := l.service.Replica; r != nil && r.Problem == "" {
		l.listenAsReplica(r)
	}
	if l.InPlace && !l.olderData { // IceStorm has no limit for one host
		l.setDefault("max-per-address", l.text("max-connections"))
	}
	if l.InPlace || l.service.Replica != nil && !l.Flags.Changed("bind") {
		l.avoidDefaultPorts()
	}
}

// onEveryAddress repeats an endpoint with a fixed port for each further address of its host name, as Ice does. It skips
// addresses that this machine does not have, such as ::1 for localhost in many containers.
func onEveryAddress(endpoints []iceconfig.Endpoint) (all []iceconfig.Endpoint) {
	for _, e := range endpoints {
		all = append(all, e)
		for _, e.IP = range e.OtherIPs {
			if e.Port != 0 && isOwnAddress(e.IP) {
				all = append(all, e)
			}
		}
	}
	return all
}

func isOwnAddress(ip netip.Addr) bool {
	probe, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	return err == nil && probe.Close() == nil
}

// anyHost reports whether an endpoint without a host listens on every interface.
func (l *Launch) anyHost() bool { return l.InPlace && !l.olderData && !l.Flags.Changed("bind") }

// explainEndpoints adds to an adapter's verdict which hosts it serves, if that may be unexpected.
func (l *Launch) explainEndpoints(a *iceconfig.Adapter) {
	hostless := slices.ContainsFunc(a.Endpoints, func(e iceconfig.Endpoint) bool { return !e.IP.IsValid() })
	switch {
	case !hostless || l.Flags.Changed("bind"):
	case l.anyHost() && l.Flags.Changed("allow-from"):
		a.From.Mark(iceconfig.Honoured, "no host, so floe listens on every interface, as IceStorm does")
	case l.anyHost():
		a.From.Mark(iceconfig.Honoured, "no host, so floe listens on every interface and admits any host, "+
			"as IceStorm does; Floe.Bind and Floe.AllowFrom restrict that")
	case l.InPlace:
		a.From.Caution(iceconfig.Honoured, "no host, and an earlier floe may have kept such endpoints on %s, "+
			"so other hosts cannot connect; set Floe.Bind=0.0.0.0 to serve them as IceStorm does", l.text("bind"))
	default:
		a.From.Caution(iceconfig.Honoured, "no host, so floe listens on %s only; "+
			"for other hosts set Floe.Bind and Floe.AllowFrom (--bind, --allow-from)", l.text("bind"))
	}
}

func (l *Launch) text(flag string) string { return l.Flags.Lookup(flag).Value.String() }

// setDefault sets a flag unless it is already set. value must be valid.
func (l *Launch) setDefault(flag, value string) {
	if !l.Flags.Changed(flag) {
		_ = l.Flags.Set(flag, value)
	}
}

var withoutPunctuation = strings.NewReplacer("-", "", "_", "", ".", "")

// SetsFlag reports whether a property sets the named flag.
func SetsFlag(p iceconfig.Flag, name string) bool {
	return strings.EqualFold(withoutPunctuation.Replace(name), withoutPunctuation.Replace(p.Name))
}

func (l *Launch) applyProperty(p iceconfig.Flag) {
	var flag *pflag.Flag
	l.Flags.VisitAll(func(f *pflag.Flag) {
		if SetsFlag(p, f.Name) {
			flag = f
		}
	})
	switch {
	case p.Name == ServiceAtProperty:
		var err error
		if l.location, err = iceimport.ParseLocation(p.Value); err != nil {
			p.From.Mark(iceconfig.Refused, "%v", err)
		}
	case flag == nil || slices.Contains([]string{"icebox", "ice-config", "ice-property"}, flag.Name):
		p.From.Mark(iceconfig.Refused, "no flag of floe start can be set by this name")
	case flag.Changed:
		if flag.Value.String() != p.Value {
			p.From.Mark(iceconfig.Irrelevant, "overridden by --%s", flag.Name)
		}
	default:
		if p.Value == "1" && flag.NoOptDefVal != "" {
			p.Value = flag.NoOptDefVal
		}
		if err := flag.Value.Set(p.Value); err != nil {
			p.From.Mark(iceconfig.Refused, "%v", err)
		}
		flag.Changed = true
	}
}

// planTimeouts lets a --send-timeout that does not come from Send.Timeout override the file's limits.
func (l *Launch) planTimeouts() {
	const flag = "send-timeout"
	byFile := slices.ContainsFunc(l.service.Flags, func(f iceconfig.Flag) bool {
		return f.Value == l.text(flag) && strings.HasSuffix(f.From.Name, ".Send.Timeout")
	})
	if t := &l.service.Timeouts; l.Flags.Changed(flag) && !byFile {
		t.Stall, t.Silence, t.Connect = 0, 0, 0
	}
}

// planListeners removes the service's endpoints of each transport for which a listener flag is given.
func (l *Launch) planListeners() {
	s := &l.service
	for _, a := range []*iceconfig.Adapter{&s.Manager, &s.Publish} {
		if s.Manager.From == nil || s.Publish.From == nil {
			a.From.Caution(iceconfig.Honoured, "the other adapter has no endpoints, so these serve both")
		}
		for _, flag := range []string{"ice-ws", "ice-wss"} {
			if len(a.Origins) > 0 && l.Flags.Changed(flag) && l.text(flag) != "off" {
				a.OriginsFrom.Mark(iceconfig.Refused, "the listeners of --%s do not check origins; use %s.Endpoints", flag, a.Name)
			}
		}
		a.Endpoints = slices.DeleteFunc(a.Endpoints, func(e iceconfig.Endpoint) bool {
			flag := server.IceListener(e.Type)
			if l.Flags.Changed(flag) {
				l.moved = true
				a.From.Caution(iceconfig.Irrelevant, "overridden by --%s, whose listeners serve both adapters", flag)
			}
			return l.Flags.Changed(flag)
		})
	}
	byFlag := slices.ContainsFunc([]string{"ice", "ice-ssl", "ice-ws", "ice-wss"}, l.Flags.Changed)
	switch {
	case s.Manager.From == nil && !byFlag && l.InPlace:
		s.From.Mark(iceconfig.Refused, "%s.Endpoints is missing", s.Manager.Name)
	case s.Manager.From != nil || s.Publish.From != nil || l.InPlace:
		l.setDefault("ice", "off")
	}
}

// planRegistration decides with which locator, if any, each adapter registers its adapter id.
func (l *Launch) planRegistration() {
	s := &l.service
	locator, _ := proto.ParseProxy(l.text("ice-locator")) // the server reports an invalid one
	adapters := []*iceconfig.Adapter{&s.Manager, &s.Publish}
	if s.Replica != nil {
		adapters = append(adapters, &s.Replica.Node)
	}
	for i, a := range adapters {
		r := &a.Registration
		if r.Locator.IsNull() {
			r.Locator = locator
		}
		switch {
		case r.Locator.IsNull():
			a.IDFrom.Mark(iceconfig.Unsupported,
				"without Ice.Default.Locator the adapter is not registered, and its proxies are direct")
			r.ID = ""
		case l.Flags.Changed("ice-adapter-id") && i < 2:
			a.IDFrom.Caution(iceconfig.Irrelevant, "overridden by --ice-adapter-id")
			r.ID = ""
		}
	}
}

func (l *Launch) planReplica() {
	s := &l.service
	r := s.Replica
	if r == nil {
		return
	}
	remedy := "; or form the cluster with --join and --bootstrap-expect"
	if l.InPlace {
		remedy = flagProperties.Replace(remedy)
	}
	ownData := !l.InPlace || l.Flags.Changed("data")
	switch {
	case l.Flags.Changed("join") || ownData && l.HasState() && !exists(l.text("data"), replicaMarker):
		for _, e := range r.From {
			e.Caution(iceconfig.Irrelevant, "--join or the existing data directory decides this node's cluster")
		}
		s.Replica, s.Manager.Replicated, s.Publish.Replicated = nil, nil, nil
	case r.Problem != "":
		r.From[0].Mark(iceconfig.Refused, "%s", r.Problem+remedy)
	case (len(r.Peers) == 0 || len(r.PeerAdapters) > 0) && r.Node.Registration.Locator.IsNull():
		r.From[0].Mark(iceconfig.Refused, "set Ice.Default.Locator to find the other replicas%s", remedy)
	case len(r.Peers) > 0 && l.Flags.Changed("peer") &&
		!strings.HasSuffix(l.text("peer"), ":"+strconv.Itoa(int(r.Node.Endpoints[0].Port))):
		r.From[0].Mark(iceconfig.Refused,
			"--peer is not the port at which the other replicas expect this one: remove it%s", remedy)
	}
}

func (l *Launch) listenAsReplica(r *iceconfig.Replica) {
	e, host := r.Node.Endpoints[0], ""
	if e.IP.IsValid() {
		host = e.IP.String()
	} else if l.anyHost() { // the server narrows this to one address
		host = "0.0.0.0"
		if r.ListedIP.Is6() || e.IPVersion == 6 {
			host = "::"
		}
	} else if r.ListedIP.IsValid() && !l.Flags.Changed("bind") {
		host = r.ListedIP.String()
	}
	l.setDefault("peer", net.JoinHostPort(host, strconv.Itoa(int(e.Port))))
	if e.Secure() {
		l.peerAdapter = r.Node.Name
	}
	if l.text("tls-cert") == "" { // with TLS, the id comes from the node's certificate
		l.setDefault("id", "node"+strconv.Itoa(r.ID))
	}
}

// avoidDefaultPorts moves listeners off their default ports, so that several services can share a host. If an adapter
// requires TLS, no plaintext listener may offer a way around it.
func (l *Launch) avoidDefaultPorts() {
	for _, a := range []*iceconfig.Adapter{&l.service.Publish, &l.service.Manager} { // the last one wins
		if len(a.Endpoints) == 0 || slices.ContainsFunc(a.Endpoints, func(e iceconfig.Endpoint) bool { return !e.Secure() }) {
			continue
		}
		l.setDefault("http", "off")
		if !l.Flags.Changed("peer") && !l.Flags.Changed("join") && l.service.SSL != nil {
			l.peerAdapter = a.Name
		}
	}
	if !l.Flags.Changed("join") { // with --join, other nodes expect the default port
		l.setDefault("peer", "127.0.0.1:0")
	}
	l.setDefault("http", "127.0.0.1:0")
	for _, name := range []string{"rmr", "rmr-topics", "rtg"} {
		l.setDefault(name, "off")
	}
}

// ServiceAtProperty is the Floe property that corresponds to --service-at.
const ServiceAtProperty = "ServiceAt"
