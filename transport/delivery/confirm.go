package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
)

// maxConfirms limits the concurrent calls of Config.Confirm.
const maxConfirms = 16

// confirmTimeout limits one call of Config.Confirm. It is long enough for a probe of an unresponsive host to time out.
const confirmTimeout = 10 * time.Second

// confirm asks another voter to probe the receivers that this node could not reach, once per address.
func (p *reaper) confirm(ctx context.Context, suspects map[*Receiver]Failure) {
	byAddress := make(map[string][]*Receiver)
	for r := range suspects {
		address := r.addressOrLabel()
		byAddress[address] = append(byAddress[address], r)
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxConfirms)
	for _, group := range byAddress {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			p.confirmAddress(ctx, group, suspects)
		})
	}
	wg.Wait()
}

// confirmAddress decides whether to remove the receivers at one address.
func (p *reaper) confirmAddress(ctx context.Context, group []*Receiver, suspects map[*Receiver]Failure) {
	limit, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	reachable, asked := p.hub.config.Confirm(limit, group[0].proxy)
	if ctx.Err() != nil {
		return
	}
	if !asked && (limit.Err() != nil || p.hub.hasOtherVoters()) {
		for _, r := range group {
			r.decide((*failures).startOver)
		}
		return
	}
	p.mu.Lock()
	p.vouched = reachable
	p.mu.Unlock()
	partitioned := asked && p.checkPartitioned() && !p.hub.outlastsPartition(group[0])
	for _, r := range group {
		if asked && (reachable || partitioned) {
			p.hub.log.Info("unreachable receiver is not removed", "topic", r.name, "receiver", r.label(),
				"reachable_from_another_node", reachable, "this_node_is_partitioned", partitioned)
			r.decide((*failures).acquit)
			continue
		}
		p.markConfirmed(r, suspects[r])
	}
}

func (h *Hub) hasOtherVoters() bool {
	return slices.ContainsFunc(h.cluster.View().Servers, func(s fsm.Server) bool { return s.Voter && s.ID != h.config.Node })
}

func (p *reaper) markConfirmed(r *Receiver, f Failure) {
	if !r.isCondemned() {
		return
	}
	p.mu.Lock()
	p.confirmed[r] = f
	p.mu.Unlock()
	p.confirmedAdded.Notify()
}

// reachWindow is how long a receiver's last success or failure counts as evidence of this node's connectivity.
const reachWindow = time.Minute

// minPartitionSample is the number of addresses below which a node never suspects a partition.
const minPartitionSample = 5

// checkPartitioned reports whether this node failed to reach more than half of the addresses that it tried recently. It
// stores the result for [Hub.Findings].
func (p *reaper) checkPartitioned() bool {
	ok, failed := p.hub.countReachable()
	partitioned := ok+failed >= minPartitionSample && failed > ok
	p.mu.Lock()
	p.partitioned = partitioned
	p.mu.Unlock()
	return partitioned
}

// partitionPatience is how long a partial partition may explain an outage. Without a limit, subscribers whose hosts are
// gone would stay the majority, and so keep each other from being removed.
const partitionPatience = time.Hour

// outlastsPartition reports whether a receiver has been down for partitionPatience, although this node reaches others.
func (h *Hub) outlastsPartition(r *Receiver) bool {
	r.mu.Lock()
	down := time.Since(r.failures.counting)
	r.mu.Unlock()
	if down < partitionPatience {
		return false
	}
	ok, _ := h.countReachable()
	return ok > 0
}

// countReachable counts the addresses that were and were not reached within reachWindow.
func (h *Hub) countReachable() (ok, failed int) {
	now := time.Now()
	reached := make(map[string]bool)
	for _, r := range h.receivers() {
		address, good, known := r.lastAttempt(now)
		if known {
			reached[address] = reached[address] || good
		}
	}
	for _, good := range reached {
		if good {
			ok++
		} else {
			failed++
		}
	}
	return ok, failed
}

// partitionFindings reports a suspected partition of this node. That is only a warning if another voter vouches for the
// subscribers, because a process whose only thread works for that voter accepts no connection.
func (h *Hub) partitionFindings() finding.List {
	h.reaper.mu.Lock()
	partitioned, vouched := h.reaper.partitioned, h.reaper.vouched
	h.reaper.mu.Unlock()
	if !partitioned || !h.reaper.checkPartitioned() {
		return nil
	}
	if vouched {
		return finding.Of(finding.Backlog, "this node can't reach most of the addresses it delivered to in the last minute, "+
			"but another voter can, so their events wait; unless the subscribers are busy with long events, check this node's network")
	}
	ok, failed := h.countReachable()
	return finding.Of(finding.DeliveryStuck, fmt.Sprintf(
		"this node can't reach %d of the %d addresses it delivered to in the last minute; "+
			"it assumes that it is partitioned and removes no subscribers", failed, ok+failed))
}

// addressOrLabel returns the receiver's address, or its label if the address is not known yet.
func (r *Receiver) addressOrLabel() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.addressOrLabelLocked()
}

func (r *Receiver) addressOrLabelLocked() string {
	if r.address == "" {
		return r.label()
	}
	return r.address
}

// lastAttempt reports whether the last delivery attempt reached the receiver's host, and whether it was made within
// reachWindow. A host that refuses the connection was reached.
func (r *Receiver) lastAttempt(now time.Time) (address string, good, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.failures.last
	at, good := last.succeeded, true
	if last.failed.After(at) {
		at, good = last.failed, errors.Is(last.failure.Err, syscall.ECONNREFUSED)
	}
	return r.addressOrLabelLocked(), good, now.Sub(at) < reachWindow && r.group == "" // a group has no address to reach
}

func (r *Receiver) isCondemned() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failures.state == condemned
}
