package federation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"al.essio.dev/pkg/shellescape"

	"floe/fsm"
	"floe/topics"
	"floe/topics/brief"
)

const (
	// concurrentLookups limits the topic requests that are in flight to a successor.
	concurrentLookups = 64
	// maxListed limits the addresses or topics that an error lists.
	maxListed = 5
)

// Replacement returns the op that points the cluster registered under the successor's name at the successor, which is a
// result of [Federation.Discover]. It fails with ErrNoTopic if a linked topic does not exist there.
func (f *Federation) Replacement(ctx context.Context, successor fsm.Peer) (fsm.ReplaceCluster, error) {
	op := fsm.ReplaceCluster{Cluster: successor, Topics: map[string]topics.ID{}}
	v := f.config.Cluster.View()
	old, known := v.Cluster(successor.Name)
	if !known || successor.ID == v.ClusterID {
		return op, nil // it will be refused
	}
	if err := f.checkOtherNames(ctx, old, successor); err != nil {
		return op, err
	}
	for t := range v.Graph.WithReceivers() {
		for _, l := range t.Links {
			if l.Remote != nil && l.Remote.Cluster != "" && l.Remote.Cluster == old.ID {
				op.Topics[topics.TopicName(l.Remote.Identity)] = 0
			}
		}
	}
	if len(op.Topics) > 0 {
		if err := f.checkGone(ctx, old, successor); err != nil {
			return op, err
		}
	}

	var missing []string
	for names := range slices.Chunk(slices.Sorted(maps.Keys(op.Topics)), concurrentLookups) {
		found, errs := make([]response, len(names)), make([]error, len(names))
		var lookups sync.WaitGroup
		for i, name := range names {
			lookups.Go(func() {
				found[i], errs[i] = f.queryTopic(ctx, successor, methodPrefix+"topic", topicRequest{ClusterID: successor.ID, Name: name})
			})
		}
		lookups.Wait()
		for i, name := range names {
			if errors.Is(errs[i], ErrNoTopic) {
				missing = append(missing, fmt.Sprintf("%q", name))
			} else if errs[i] != nil {
				return op, fmt.Errorf("topic %q of cluster %q: %w", name, successor.Name, errs[i])
			}
			op.Topics[name] = found[i].ID
		}
	}
	if len(missing) > 0 {
		return op, fmt.Errorf("%w: %s; nothing was changed: restore or create each linked topic there, or unlink it here",
			ErrNoTopic, brief.List(missing, maxListed))
	}
	return op, nil
}

// checkGone refuses to replace a cluster that still responds. Its links would move to what may be another site.
func (f *Federation) checkGone(ctx context.Context, old, successor fsm.Peer) error {
	if old.ID == successor.ID {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()
	r, failed := f.callAny(ctx, f.addresses(old), old.ID, methodPrefix+"hello", struct{}{})
	if failed != nil {
		return nil
	}
	return &fsm.Refusal{Kind: fsm.ErrCluster, Name: old.Name, Detail: fmt.Sprintf(
		"that still runs at %s, and would lose its links; choose another name, or stop it if the new one is its successor", r.from)}
}

// explainFailure turns the errors of all addresses of a cluster into one. The remedy precedes the details, because the
// status truncates long errors.
func explainFailure(peer fsm.Peer, failed []error) error {
	var id string
	var addresses []string
	for _, err := range failed {
		if other, ok := errors.AsType[*otherClusterError](err); ok && (id == "" || id == other.id) {
			id, addresses = other.id, append(addresses, other.address)
		}
	}
	if id == "" {
		return fmt.Errorf("%w (if it has moved or was restored, run `%s`): %w",
			ErrUnreachable, replaceCommand(peer.Name, "HOST:PORT"), joinFailures(failed, peer.Addresses))
	}
	given := slices.DeleteFunc(slices.Clone(peer.Addresses), func(a string) bool { return !slices.Contains(addresses, a) })
	if len(given) > 0 {
		addresses = given
	}
	return fmt.Errorf("%w (id %s, not %s); if that is its restored successor, run `%s`", ErrOtherCluster, id, peer.ID,
		replaceCommand(peer.Name, strings.Join(addresses[:min(len(addresses), maxListed)], ",")))
}

func replaceCommand(name, addresses string) string {
	if strings.HasPrefix(name, "-") {
		return fmt.Sprintf("floe clusters add --replace -- %s %s", shellescape.Quote(name), shellescape.Quote(addresses))
	}
	return fmt.Sprintf("floe clusters add %s %s --replace", shellescape.Quote(name), shellescape.Quote(addresses))
}

// Problems lists the registered clusters whose addresses lead to another cluster, whether or not events wait for them.
func (f *Federation) Problems() (problems []string) {
	for _, peer := range f.config.Cluster.View().Clusters {
		if err := f.remote(peer.ID).displaced; err != nil {
			problems = append(problems, fmt.Sprintf("cluster %q: %v", peer.Name, err))
		}
	}
	return problems
}
