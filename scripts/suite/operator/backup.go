package operator

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/workload"
)

// rehearsalTime is how long a restored copy runs beside the original.
const rehearsalTime = 4 * time.Second

func (o *Operator) backupFile(s *site) string { return filepath.Join(o.lab.Dir(), s.name+".backup") }

func (o *Operator) backUp(ctx context.Context, s *site) error {
	s.backedUp = o.log.Now()
	_, err := s.members()[0].Command(ctx, "backup", o.backupFile(s))
	return err
}

// restore replaces a site with a new cluster that has its backup, and makes the linked site follow it.
func (o *Operator) restore(ctx context.Context, s *site, newMachines bool) error {
	if err := each(s.members(), o.loseDisk); err != nil {
		return err
	}
	o.programs.NoteLostChanges(s.name, s.backedUp)
	s.abandoned = nil
	if newMachines {
		for _, old := range s.members() {
			old.SetInService(false)
			s.exchange(old)
		}
	}
	first := s.members()[0]
	if err := first.StartAlone(); err != nil {
		return err
	}
	if err := o.joinOthers(ctx, s, first); err != nil {
		return err
	}
	if _, err := first.Command(ctx, "restore", "--take-over", o.backupFile(s)); err != nil {
		return err
	}
	if err := o.programs.Repair(ctx, func() error { return o.register(ctx, "--replace") }); err != nil {
		return err
	}
	return o.programs.SubscribeAgain(ctx, s.name) // the backup may have an earlier port
}

// register runs floe clusters add in both directions, if there are two sites.
func (o *Operator) register(ctx context.Context, flags ...string) error {
	if len(o.sites) == 1 {
		return nil
	}
	for i, here := range o.sites {
		there := o.sites[1-i]
		var peers []string
		for _, n := range there.members() {
			peers = append(peers, n.Peer())
		}
		args := append([]string{"clusters", "add", there.name, strings.Join(peers, ",")}, flags...)
		err := workload.Retry(ctx, func() error {
			_, err := here.members()[0].Command(ctx, args...)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rehearse tries the backup on a spare machine, and then with --standby behind a firewall. That excuses nothing.
func (o *Operator) rehearse(ctx context.Context, s *site) error {
	spare, err := s.nextSpare(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(o.runCopy(ctx, s, spare), spare.Erase()); err != nil || !o.lab.Namespaces {
		return err
	}
	const firewall = "rehearsal"
	if err := o.lab.Partition(firewall, []string{spare.Name}, false); err != nil {
		return err
	}
	return errors.Join(o.runCopy(ctx, s, spare, "--standby"), spare.Erase(), o.lab.Heal(firewall))
}

func (o *Operator) runCopy(ctx context.Context, s *site, spare *lab.Node, flags ...string) error {
	if err := spare.StartAlone(); err != nil {
		return err
	}
	if err := o.awaitReady(ctx, spare); err != nil {
		return err
	}
	if _, err := spare.Command(ctx, append([]string{"restore", o.backupFile(s)}, flags...)...); err != nil {
		return err
	}
	time.Sleep(rehearsalTime)
	return terminate(spare)
}
