package doctest_test

import (
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// obstructedRestore runs its argument, and then a restore that must leave the files as they are. It runs in a mount
// namespace of its own.
const obstructedRestore = `set -e
eval "$1"
files() { find n1 | sort; cksum n1/identity.json n1/raft.db; }
before=$(files)
output=$($wrapper floe restore floe.backup --yes --data n1 2>&1) && exit 0
[ "$before" = "$(files)" ]
grep 'nothing was changed' <<< "$output"
exit 1
`

func drillRestoreObstacles(d *drill) {
	needs.Root(d.t, "mounting file systems")
	d.runLines("floe start --data n1")
	d.startTraffic("127.0.0.1")
	d.open("backup-and-recovery.md#back-up").follow()
	d.runLines("stop n1\nmkdir -p n1/spool disk")
	d.write("obstructed.sh", obstructedRestore)
	const onCopy = "mount -t tmpfs -o size=64m none disk; cp -a n1/. disk; mount --bind disk n1; "
	for obstacle, refusal := range map[string]string{
		"mount -t tmpfs none n1/spool":                                         "spool is a mount point",
		"mount --bind n1/snapshots n1/snapshots":                               "snapshots is a mount point",
		onCopy + "mkdir n1/spool/a; mount -t tmpfs none n1/spool/a":            "spool/a is a mount point",
		onCopy + "mv n1/spool n1/other; ln -s other n1/spool":                  "spool is a symbolic link",
		onCopy + "head -c 64M /dev/zero > n1/fill 2>/dev/null || true":         "no space left",
		onCopy + `chown 54321 n1/spool; wrapper="setpriv --bounding-set -all"`: "belongs to the user 54321",
	} {
		d.runFailing("unshare --mount bash obstructed.sh '"+obstacle+"'", refusal)
	}
	d.runLines("floe start --data n1")
	d.check("refused restores", outage)

	d.run("floe create waiting && floe policy set waiting --durable")
	peers.Subscribe(d.t, d.iceService("127.0.0.1"), peers.CPP, "waiting").Stop()
	d.runLines("floe pub waiting undelivered\nstop n1")
	d.run("floe restore floe.backup --yes --data n1 2> plan")
	d.run("floe salvage n1/backup-before-restore-*/spool")
	d.run(`grep "holds $(cat n1/backup-before-restore-*/spool/*.jsonl | wc -l) durable event.*floe salvage" plan`)
}
