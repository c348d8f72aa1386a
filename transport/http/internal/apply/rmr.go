package apply

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
)

// desiredRMR holds the relay and the RMR listeners of scripts. A map is nil if no command is of its kind.
type desiredRMR struct {
	// relay is keyed by the message type as it is written, or by allTypes.
	relay     map[string]setting[bool]
	listeners map[string]bool
}

// allTypes is the key of the relay command without --mtype.
const allTypes = "the relay"

// maxRelayCommands limits the relay commands of one apply, because each of their ops copies the list of exceptions.
const maxRelayCommands = 10_000

var typeName = regexp.MustCompile(`^[A-Za-z]\w*$`)

func (d *desiredRMR) addRoutesCommand(at place, args []string) error {
	switch {
	case len(args) >= 2 && args[0] == "relay" && (args[1] == "on" || args[1] == "off"):
		return d.addRelay(at, args[1] == "on", args[2:])
	case len(args) >= 3 && args[0] == "listeners" && args[1] == "add":
		return d.addListeners(args[2:])
	case slices.Equal(args, []string{"listeners", "none"}):
		return d.addListeners(nil)
	}
	return errors.New("expected routes relay on|off [--mtype TYPE], routes listeners add HOST[:PORT]..., " +
		"or routes listeners none" + commentHint(args...))
}

func (d *desiredRMR) addRelay(at place, on bool, flags []string) error {
	var mtype string
	if err := parseFlags(flags, func(f *pflag.FlagSet) { f.StringVar(&mtype, "mtype", "", "") }); err != nil {
		return err
	}

	number, err := strconv.ParseInt(mtype, 10, 32)
	switch {
	case len(flags) == 0:
		mtype = allTypes
	case err == nil:
		mtype = strconv.FormatInt(number, 10)
	case !typeName.MatchString(mtype):
		return fmt.Errorf("--mtype takes one number, or one name such as RIC_INDICATION, not %.100q", mtype)
	}

	d.relay = orEmpty(d.relay)
	if len(d.relay) == maxRelayCommands {
		return fmt.Errorf("the files have more than %d relay commands; set the default, and name only its exceptions", maxRelayCommands)
	}
	return declare(d.relay, mtype, setting[bool]{on, onOrOff(on), at})
}

func (d *desiredRMR) addListeners(words []string) error {
	d.listeners = orEmpty(d.listeners)
	for _, word := range words {
		address := fsm.ListenerAddress(word)
		isFlag := strings.HasPrefix(word, "-") && address != word
		if hint := commentHint(word); hint != "" || isFlag {
			return fmt.Errorf("unexpected word %.100q%s", word, hint)
		}
		if err := routing.CheckOwner(address); err != nil {
			return fmt.Errorf("invalid listener address: %w", err)
		}
		d.listeners[address] = true
	}
	return nil
}

// relay plans the changes of the relay. A message type that is an exception now, and that the files do not name, keeps
// its setting unless it is pruned.
func (p *applyPlan) relay(desired map[string]setting[bool]) ([]fsm.Op, error) {
	if desired == nil {
		return nil, nil
	}
	named, err := relayByNumber(desired, p.all.Routes.Facts.Config())
	if err != nil {
		return nil, err
	}

	current := p.all.Distribution.Relay
	want := fsm.Relay{All: current.All}
	if all, isSet := desired[allTypes]; isSet {
		want.All = all.value
	}
	for mtype, s := range named {
		if s.value != want.All {
			want.Except = append(want.Except, mtype)
		}
	}
	for _, mtype := range current.Except {
		_, isNamed := named[mtype]
		if !isNamed && want.All == current.All && !p.prunes(kindRelay, "") {
			want.Except = append(want.Except, mtype)
		}
	}
	slices.Sort(want.Except)
	return current.OpsTo(want), nil
}

// relayByNumber returns the commands for single message types. config supplies the names of types.
func relayByNumber(desired map[string]setting[bool], config derive.Config) (map[int32]setting[bool], error) {
	numbers := map[string]int32{}
	for _, t := range config.NamedTypes() {
		numbers[t.Name] = t.Number
	}

	named := map[int32]setting[bool]{}
	for _, word := range slices.Sorted(maps.Keys(desired)) {
		if word == allTypes {
			continue
		}
		s := desired[word]
		mtype, known := typeNumber(word, numbers)
		if !known {
			return nil, s.error(fmt.Errorf("no message type is named %.100q; give its number", word))
		}
		if old, twice := named[mtype]; twice && old.value != s.value {
			return nil, s.error(fmt.Errorf("%.100q is set differently on %s", word, old.place))
		}
		named[mtype] = s
	}
	return named, nil
}

func typeNumber(word string, byName map[string]int32) (mtype int32, known bool) {
	if number, err := strconv.ParseInt(word, 10, 32); err == nil {
		return int32(number), true
	}
	if mtype, known = byName[word]; !known {
		mtype, known = byName[strings.ToUpper(word)]
	}
	return mtype, known
}

func (p *applyPlan) listeners(desired map[string]bool) []fsm.Op {
	op := fsm.ChangeListeners{Add: linesNotIn(p.all.Listeners, slices.Sorted(maps.Keys(desired)))}
	for _, address := range p.all.Listeners {
		if desired != nil && !desired[address] && p.prunes(kindListeners, "") {
			op.Remove = append(op.Remove, address)
		}
	}
	if len(op.Add)+len(op.Remove) == 0 {
		return nil
	}
	return []fsm.Op{op}
}

// takeoverRefusal returns the refusal of listeners that may be another cluster's, or "". An export that is applied to a
// staging cluster would otherwise replace the routes of production's applications. A cluster that already serves one of
// the listeners is the one that the files are for.
func (p *applyPlan) takeoverRefusal(desired map[string]bool) string {
	isNamed := func(address string) bool { return desired[address] }
	isServed := func(a fsm.App) bool { return slices.ContainsFunc(a.Control, isNamed) }
	if len(desired) == 0 || p.all.Distribution.Standby ||
		slices.ContainsFunc(p.all.Listeners, isNamed) || slices.ContainsFunc(p.all.Apps, isServed) {
		return ""
	}
	return fmt.Sprintf("this cluster would send its routes to RMR applications that another cluster may serve: %.500s; "+
		"nothing was changed. If they are for this cluster, add --take-over (over HTTP: takeover); for a copy, leave out the "+
		"routes listeners commands, which an export has in rmr.txt", strings.Join(slices.Sorted(maps.Keys(desired)), ", "))
}

// relayLines returns the commands that recreate a relay setting. The default comes first, so that floe admin can run them too.
func relayLines(r fsm.Relay) []string {
	lines := []string{relayLine(r.All, nil)}
	for _, mtype := range r.Except {
		lines = append(lines, relayLine(!r.All, &mtype))
	}
	return lines
}

func relayLine(on bool, mtype *int32) string {
	if mtype == nil {
		return "routes relay " + onOrOff(on)
	}
	return fmt.Sprintf("routes relay %s --mtype %d", onOrOff(on), *mtype)
}

func onOrOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func listenerLines(v *fsm.View) (lines []string) {
	for _, address := range v.Listeners {
		lines = append(lines, "routes listeners add "+quoteWord(address))
	}
	return lines
}

// rmrLines returns the content of an exported rmr.txt.
func rmrLines(v *fsm.View) []string {
	listeners := listenerLines(v)
	if len(listeners) == 0 {
		listeners = []string{"routes listeners none"}
	}
	return append(relayLines(v.Distribution.Relay), listeners...)
}
