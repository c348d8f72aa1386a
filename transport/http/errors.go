package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/federation"
	"floe/transport/http/api"
	"floe/transport/http/transient"
	"floe/transport/internal/diskfault"
	"floe/transport/latest"
	"floe/transport/routeload"
	"floe/transport/seldom"
	"floe/transport/standing"
)

// kinds maps the state machine's errors to API error kinds. A test checks that it is complete.
var kinds = map[topics.Kind]api.Kind{
	topics.ErrExists:     api.TopicExists,
	topics.ErrNoTopic:    api.NoSuchTopic,
	topics.ErrLinkExists: api.LinkExists,
	topics.ErrNoLink:     api.NoSuchLink,
	topics.ErrSubscribed: api.Subscribed,
	topics.ErrName:       api.InvalidName,
	topics.ErrLimit:      api.Limit,
	topics.ErrTarget:     api.BadRequest,
	fsm.ErrInitialised:   api.ClusterNamed,
	fsm.ErrUnnamed:       api.NotReady,
	fsm.ErrVersion:       api.Version,
	fsm.ErrStale:         api.Stale,
	fsm.ErrCluster:       api.OtherCluster,
	fsm.ErrNoCluster:     api.NoSuchCluster,
	fsm.ErrInUse:         api.InUse,
	fsm.ErrToken:         api.BadRequest,
	fsm.ErrTokenExists:   api.TokenExists,
	fsm.ErrNoToken:       api.NoSuchToken,
	fsm.ErrGrant:         api.BadRequest,
	fsm.ErrNoGrant:       api.NoSuchGrant,
	fsm.ErrGroup:         api.BadRequest,
	fsm.ErrNoGroup:       api.NoSuchGroup,
	fsm.ErrPolicy:        api.BadRequest,
	fsm.ErrNoPolicy:      api.NoSuchPolicy,
	fsm.ErrSlice:         api.BadRequest,
	fsm.ErrReserved:      api.InvalidName,
	fsm.ErrLockout:       api.InUse,
	fsm.ErrDenied:        api.Forbidden,
	fsm.ErrRoutes:        api.BadRequest,
	fsm.ErrRoutesChanged: api.Changed,
	fsm.ErrNoLoad:        api.Changed,
	fsm.ErrApp:           api.BadRequest,
	fsm.ErrNotEmpty:      api.InUse,
	fsm.ErrTwoAccesses:   api.InUse,
	fsm.ErrNoRevert:      api.Limit,
	fsm.ErrChanged:       api.Changed,
	fsm.ErrBackup:        api.BadRequest,
	fsm.ErrOutdated:      api.NotReady,
	fsm.ErrForgotten:     api.UnknownOutcome,

	transient.ErrTransient: api.BadRequest,
}

// codes maps the error codes of package cluster to API error kinds. A test checks that it is complete.
var codes = map[string]api.Kind{
	cluster.CodeDuplicate:     api.Membership,
	cluster.CodeOtherCluster:  api.OtherCluster,
	cluster.CodeVersion:       api.Version,
	cluster.CodeAlready:       api.Membership,
	cluster.CodeUnknownNode:   api.NoSuchNode,
	cluster.CodeQuorum:        api.QuorumAtRisk,
	cluster.CodeLastNode:      api.Membership,
	cluster.CodeNotVoter:      api.Membership,
	cluster.CodeLagging:       api.Membership,
	cluster.CodeUnchanged:     api.Membership,
	cluster.CodeNotMember:     api.NotReady,
	cluster.CodeUnknownMethod: api.Internal,
	cluster.CodeNoSpace:       api.NoSpace,
	cluster.CodeToken:         api.Unauthorized,
	cluster.CodeKeys:          api.Membership,
	// Package cluster does not export constants for the following codes.
	"not_leader":      api.NoQuorum,
	"no_quorum":       api.NoQuorum,
	"outcome_unknown": api.UnknownOutcome,
	"invalid":         api.BadRequest,
	"no_cluster":      api.Membership,
	"outdated":        api.NotReady,
	"other_node":      api.Membership,
}

// wireError converts any error to the form that is sent to the client.
func wireError(err error) *api.Error {
	var apiErr *api.Error
	if errors.As(err, &apiErr) {
		return apiErr
	}
	if refusal, ok := errors.AsType[*standing.Refusal](err); ok {
		return refusalError(refusal)
	}
	if refusal, ok := errors.AsType[*fsm.Refusal](err); ok && refusal.Kind == fsm.ErrVersion { // it has no name to quote
		return &api.Error{Kind: api.Version, Message: refusal.Detail}
	}
	var syntax *routing.SyntaxError
	if errors.As(err, &syntax) {
		return &api.Error{Kind: api.BadRequest, Message: err.Error(), Line: syntax.Line()}
	}
	var refused *cluster.Refused
	kind := kindOf(err)
	logIsFull := kind == api.NoSpace && errors.As(err, &refused) && refused.Elsewhere
	return &api.Error{Kind: kind, Message: messageOf(err), Elsewhere: logIsFull || diskfault.Is(err)}
}

// messageOf returns the text of err. The FSM's refusal of a new group is frozen, and advises a --retry that is too short
// for workers.
func messageOf(err error) string {
	if errors.Is(err, fsm.ErrGroup) {
		return strings.Replace(err.Error(), "PATTERN --durable --retry 5s", "PATTERN --durable --retry 1m", 1)
	}
	return err.Error()
}

func kindOf(err error) api.Kind {
	var kind topics.Kind
	var large *http.MaxBytesError
	var refused *cluster.Refused
	var other *cluster.OtherCluster
	var quorum *cluster.NoQuorum
	var unreachable *cluster.Unreachable
	var unknown *cluster.Unknown
	var notMade *routeload.NotMade
	switch {
	case errors.As(err, &notMade): // the load was not committed, even if the outcome of one part is unknown
		if k := kindOf(notMade.Unwrap()); k != api.UnknownOutcome {
			return k
		}
		return api.Timeout
	case errors.As(err, &unknown): // takes precedence over the errors that it wraps
		return api.UnknownOutcome
	case errors.Is(err, delivery.ErrNotSynced):
		return api.UnknownOutcome
	case errors.Is(err, delivery.ErrNotAccepted):
		return api.NoSpace
	case errors.Is(err, latest.ErrFull):
		return api.Limit
	case errors.Is(err, latest.ErrNoKey), errors.Is(err, latest.ErrNoPolicy):
		return api.BadRequest
	case errors.Is(err, latest.ErrWithheld):
		return api.NotReady
	case errors.Is(err, latest.ErrOutdated):
		return api.Changed
	case errors.Is(err, delivery.ErrTooLarge), errors.Is(err, latest.ErrTooLarge):
		return api.TooLarge
	case errors.As(err, new(*access.Denial)):
		return api.Forbidden
	case errors.As(err, &quorum):
		return api.NoQuorum
	case errors.As(err, &other):
		return api.OtherCluster
	case errors.As(err, &refused):
		return cmp.Or(codes[refused.Code], api.Membership)
	case errors.As(err, &unreachable), errors.Is(err, federation.ErrUnreachable):
		return api.Unreachable
	case errors.Is(err, federation.ErrNoTopic):
		return api.NoSuchTopic
	case errors.Is(err, federation.ErrOtherCluster):
		return api.OtherCluster
	case errors.As(err, &kind) && kinds[kind] != "":
		return kinds[kind]
	case errors.As(err, &large), errors.Is(err, fsm.ErrCommandSize):
		return api.TooLarge
	case errors.Is(err, context.DeadlineExceeded):
		return api.Timeout
	case errors.Is(err, context.Canceled):
		return api.Cancelled
	}
	return api.Internal
}

// errorf returns an API error of the given kind.
func errorf(kind api.Kind, format string, args ...any) error {
	return &api.Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

// errorCounter counts error responses by kind, and logs those caused by a limit. The log is rate-limited.
type errorCounter struct {
	log     hclog.Logger
	limiter seldom.Lines[string]

	mu     sync.Mutex
	byKind map[api.Kind]uint64
}

// newErrorCounter starts the counters of the limit errors at 0, so that a Prometheus rate includes the first error.
func newErrorCounter(log hclog.Logger) *errorCounter {
	return &errorCounter{log: log, byKind: map[api.Kind]uint64{api.Limit: 0, api.TooLarge: 0}}
}

func (f *errorCounter) record(r *http.Request, e *api.Error) {
	f.count(e.Kind)
	if e.Kind != api.Limit && e.Kind != api.TooLarge {
		return
	}
	const message = "request rejected: limit exceeded"
	if withheld, ok := f.limiter.May(message, "", time.Now()); ok {
		f.log.Warn(message, "method", r.Method, "path", r.URL.Path, "peer", r.RemoteAddr,
			"kind", e.Kind, "reason", e.Message, "suppressed", withheld)
	}
}

func (f *errorCounter) count(kind api.Kind) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.byKind[kind]++
}

func (f *errorCounter) counts() map[api.Kind]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byKind)
}
