package config

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/transport/ice/client"
)

// Version holds all that floe does differently for the files of Ice 3.7 and 3.8.
type Version struct {
	// Name is "3.7" or "3.8". Named is false if the configuration names no version, and 3.7 is assumed.
	Name  string
	Named bool
	// PublishesHostName puts the machine's name in proxies, instead of the addresses that an adapter listens on.
	PublishesHostName bool
	// StrictQoS rejects a retryCount that is not a number, and accepts any negative locatorCacheTimeout.
	StrictQoS bool
	// StrictCost counts an event's cost as 0 unless it is a 32-bit integer.
	StrictCost bool

	// fixedPrefix means that a service's properties begin with IceStorm, and not with its name.
	fixedPrefix bool
	// invocationTimeout means that Send.Timeout limits a whole call, and that Ice.Connection.* replaces Ice.ACM.*.
	invocationTimeout bool
	// verifyDepthMax is the default of IceSSL.VerifyDepthMax.
	verifyDepthMax int
	// verifiesServers means that IceSSL.VerifyPeer=0 concerns only clients.
	verifiesServers bool
	// removed matches properties with which this version's icebox does not start. It may be nil.
	removed *regexp.Regexp
}

var (
	ice37 = Version{Name: "3.7", verifyDepthMax: 3}
	ice38 = Version{
		Name: "3.8", PublishesHostName: true, StrictQoS: true, StrictCost: true,
		fixedPrefix: true, invocationTimeout: true, verifiesServers: true,
		removed: regexp.MustCompile(`^(Ice\.(ACM\..*|Default\.(Timeout|PreferSecure)|Override\.(\w*Timeout|Secure))|` +
			`IceStorm\.\w+\.ACM\..*|IceBox\.(InstanceName|ServiceManager\..*)|` +
			`IceSSL\.(Protocol.*|VerifyDepthMax|CertAuth.*))$`),
	}
)

// versionProperty names the version if the entry point does not, and overrides it otherwise.
const versionProperty = floePrefix + "IceVersion"

var entryVersion = regexp.MustCompile(`,(\d)\.?(\d+)[^,:/]*:createIceStorm`)

// findVersion returns the version of a service.
func (s *scope) findVersion() Version {
	v := ice37
	if m := entryVersion.FindStringSubmatch(s.from.Value); m != nil {
		if minor, _ := strconv.Atoi(m[2]); m[1] > "3" || minor >= 8 {
			v = ice38
		}
		v.Named = true
	}
	if e := s.properties[versionProperty]; e != nil {
		switch {
		case e.Value == "37" || strings.HasPrefix(e.Value+".", "3.7."):
			v = ice37
		case e.Value == "38" || strings.HasPrefix(e.Value+".", "3.8."):
			v = ice38
		default:
			e.Mark(Refused, "expected 3.7 or 3.8")
		}
		v.Named = true
	}
	return v
}

// choosePrefix sets the prefix that the version prescribes, unless only the other one configures the service.
func (s *scope) choosePrefix() {
	names := []string{s.name, "IceStorm"}
	if s.version.fixedPrefix {
		slices.Reverse(names)
	}
	i := slices.IndexFunc(names, func(name string) bool { return s.text(name+".TopicManager.Endpoints") != "" })
	if i < 0 {
		i = max(0, slices.IndexFunc(names, s.configures))
	}
	s.prefix = names[i] + "."
}

// explainVersion adds to the verdicts which version applies, and what its icebox would not accept.
func (s *scope) explainVersion() {
	if e := s.from; e.Verdict == Honoured && s.version.Named {
		e.Reason += "; read as a file of Ice " + s.version.Name
	} else if e.Verdict == Honoured {
		e.Reason += "; no version is named, so read as a file of Ice 3.7 unless " + versionProperty + "=3.8"
	}
	for name, e := range s.properties {
		if s.version.removed != nil && s.version.removed.MatchString(name) {
			e.Caution(Honoured, "floe applies it as Ice 3.7 does, but icebox %s does not start with it", s.version.Name)
		}
	}
}

// timeouts returns the limits for a service's subscribers and links.
func (s *scope) timeouts() (t client.Timeouts) {
	limit := func(n int, unit time.Duration) time.Duration {
		if n <= 0 {
			return client.Never
		}
		return min(time.Duration(n)*unit, client.Never)
	}
	send := limit(s.number(s.prefix+"Send.Timeout", 60000), time.Millisecond)
	if send == client.Never {
		t.Stall = client.Never
	}
	if s.version.invocationTimeout {
		const connection = "Ice.Connection.Client."
		t.WholeCall, t.Silence = send != client.Never, send
		if s.number(connection+"EnableIdleCheck", 1) > 0 {
			t.Silence = min(send, limit(s.number(connection+"IdleTimeout", 60), time.Second))
		}
		t.Connect = limit(s.number(connection+"ConnectTimeout", 10), 2*time.Second) // Ice tries twice
		return t
	}
	acm := func(name string, fallback int) int {
		return s.number("Ice.ACM.Client."+name, s.number("Ice.ACM."+name, fallback))
	}
	const closeOnInvocation = 2 // lower values never close a connection that owes a reply
	t.Silence = client.Never
	if acm("Close", 3) >= closeOnInvocation {
		t.Silence = limit(acm("Timeout", 60), time.Second)
	}
	if send != client.Never {
		t.Silence = max(t.Silence, send)
	}
	return t
}
