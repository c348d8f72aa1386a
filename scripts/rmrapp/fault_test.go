package rmrapp

import (
	"slices"
	"testing"

	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
)

func TestBadTableTextsAreRecordedAsFaults(t *testing.T) {
	full := table("t", "mse|1|-1|a:1")
	for _, c := range []struct {
		name, want string
		texts      []string
	}{
		{"none", "", []string{full, block("updatert", "u", "del|1|-1"), block("meid_map", "m", "mme_ar|o:1|x"), "# note\n\n" + full}},
		{"chunks", "", []string{"newrt|start|t\nmse|1|-1|a:1\n", "newrt|end|1\n"}},
		{"no last newline", "", []string{"newrt|start|t\nnewrt|end|0"}},
		{"counted end alone", "crash", []string{"newrt|end|0\n"}},
		{"second end", "crash", []string{full + "newrt|end|1\n"}},
		{"short route", "crash,second answer", []string{"newrt|start|t\nrte|1\n"}},
		{"bare end", "ignored", []string{full, "updatert|end\n"}},
		{"delta first", "ignored,ignored,ignored", []string{block("updatert", "u", "mse|1|-1|a:1")}},
		{"map begins with begin", "ignored", []string{"meid_map|begin\n"}},
		{"route outside", "ignored", []string{"mse|1|-1|a:1\n"}},
		{"cut record", "cut record", []string{"newrt|start|t\nmse|1|-1|a:74", "01\nnewrt|end|1\n"}},
		{"behind a NUL", "cut text", []string{full + "\x00" + full}},
		{"final NUL", "", []string{full + "\x00"}},
		{"empty member", "empty member", []string{table("t", "mse|1|-1|a:1,,b:1")}},
		{"empty member at the end", "empty member", []string{table("t", "rte|1|a:1;b:1,")}},
		{"two tables", "second answer", []string{full + full}},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			a := started(t, Config{})
			nc := newManager(t).dial(a.ControlAddress())
			m := newManager(t)
			for _, text := range c.texts {
				m.push(nc, "", text)
			}
			m.push(nc, "", table("last"))
			waitTable(t, a, "last")
			if got := kinds(a); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestCrashFaultsMatchTheLibrary(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for name, dies := range map[string]bool{
			"crash-newrt-alone": true, "crash-word-n": true, "crash-rte-short": true, "crash-begin-map-count": true,
			"unterminated": false, "start-twice": false, "guide-basic": false,
		} {
			a := started(t, Config{Name: "app0"})
			m := newManager(t)
			nc := m.dial(a.ControlAddress())
			m.push(nc, "", vector(t, name))
			m.push(nc, "", table("last"))
			waitTable(t, a, "last")
			if crashed := hasFault(a, Crash); crashed != dies {
				t.Errorf("%s: faults = %v, want a crash: %t", name, a.Faults(), dies)
			}
		}
	})
}

func hasFault(a *App, k Kind) bool {
	return slices.ContainsFunc(a.Faults(), func(f Fault) bool { return f.Kind == k })
}

// As in the library, messages from two connections combine into one corrupt table.
func TestInterleavedTablesAreAFault(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{})
		one, two := m.dial(a.ControlAddress()), m.dial(a.ControlAddress())
		m.push(one, "", "newrt|start|t1\nmse|1|-1|a:1\n")
		wait(t, a, "open", (*App).Open)
		m.push(two, "", "mse|2|-1|b:1\n")
		wait(t, a, "recorded the fault", func(a *App) bool { return kinds(a) == "interleaved" })
		m.push(one, "", "newrt|end|2\n")
		waitTable(t, a, "t1")
		if a.Lookup(2, -1, "") == nil {
			t.Error("the record of the other connection is missing")
		}
	})
}

// After a connection closes in the middle of a table, another one may start a new table but not continue the old one.
func TestIncompleteTableMayBeReplacedButNotContinued(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for text, want := range map[string]string{"newrt|start|t2\n": "", table("t2"): "second answer", "mse|2|-1|b:1\n": "spliced"} {
			m := newManager(t)
			a := started(t, Config{})
			one := m.dial(a.ControlAddress())
			m.push(one, "", "newrt|start|t1\n")
			wait(t, a, "open", (*App).Open)
			_ = one.Close()
			wait(t, a, "disconnected", func(a *App) bool { return a.Connections() == 0 })
			two := m.dial(a.ControlAddress())
			m.push(two, "", text)
			m.push(two, "", "newrt|start|t3\n")
			m.push(two, "", "newrt|end|0\n")
			waitTable(t, a, "t3")
			if got := kinds(a); got != want {
				t.Errorf("%q: got %q, want %q", text, got, want)
			}
			if e := a.History()[0]; e.ID != "t1" || e.Applied || e.Kind != routing.FullTable {
				t.Errorf("first event = %v, want the refusal of t1", e)
			}
		}
	})
}

func TestMisdirectedMessagesAreFaults(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := started(t, Config{})
		m := newManager(t)
		control, data := m.dial(a.ControlAddress()), m.dial(a.DataAddress())
		write(t, control, message(100, -1, ""))
		write(t, control, message(100, -1, "are you there"))
		answer := message(20, -1, table("t"))
		answer.Data1 = []byte{9, 0, 0, 0}
		write(t, control, answer)
		wait(t, a, "recorded the fault", func(a *App) bool { return kinds(a) == "jam,unread" })
		answer.Flags = proto.FlagCall
		write(t, control, answer)
		waitTable(t, a, "t")
		wait(t, a, "jammed", func(a *App) bool { return kinds(a) == "jam,unread" })
		m.push(data, "", table("t"))
		wait(t, a, "recorded the fault", func(a *App) bool { return kinds(a) == "jam,unread,table on the data port" })
		if _, err := control.Write(make([]byte, proto.MinFrame)); err != nil {
			t.Fatal(err)
		}
		wait(t, a, "recorded the fault", func(a *App) bool { return kinds(a) == "jam,unread,table on the data port,frame" })
	})
}
