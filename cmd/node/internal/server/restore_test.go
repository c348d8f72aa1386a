package server

import "testing"

func TestOnlyAUsedSpoolOutsideARestoredDirectoryIsSetAside(t *testing.T) {
	for _, test := range []struct{ outside, restored, used, want bool }{
		{outside: true, restored: true, used: true, want: true},
		{outside: true, restored: true},
		{outside: true, used: true},
		{restored: true, used: true},
	} {
		data, spool := t.TempDir(), t.TempDir()
		n := openIn(t, data, "")
		n.Close()
		if test.outside {
			n.options.SpoolDir = spool
		}
		if test.restored {
			createFiles(t, data, "restored")
		}
		if test.used {
			createFiles(t, spool, "manifest")
		}
		if err := n.setAsideReplacedSpool(spool); err != nil {
			t.Fatal(err)
		}
		wantFiles(t, test.want, spool+"-before-restore-*", ".", "manifest")
		wantFiles(t, test.used && !test.want, spool, "manifest")
		wantFiles(t, true, spool, ".")
	}
}
