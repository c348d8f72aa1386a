package ice

import (
	"context"
	"errors"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// wireErrors maps each kind of refusal to the exception that the client receives. A kind without an IceStorm equivalent
// becomes UnknownException with the refusal's text, which icestormadmin prints verbatim.
var wireErrors = map[topics.Kind]func(*server.Request, *fsm.Refusal) error{
	topics.ErrExists:     func(_ *server.Request, f *fsm.Refusal) error { return proto.TopicExists(f.Name) },
	topics.ErrNoTopic:    func(r *server.Request, _ *fsm.Refusal) error { return objectNotExist(r) },
	topics.ErrLinkExists: func(_ *server.Request, f *fsm.Refusal) error { return proto.LinkExists(f.Name) },
	topics.ErrNoLink:     func(_ *server.Request, f *fsm.Refusal) error { return proto.NoSuchLink(f.Name) },
	topics.ErrSubscribed: func(*server.Request, *fsm.Refusal) error { return proto.AlreadySubscribed() },
	topics.ErrName:       refusalText,
	topics.ErrLimit:      refusalText,
	topics.ErrTarget:     refusalText,
	fsm.ErrInitialised:   refusalText,
	fsm.ErrUnnamed:       refusalText,
	fsm.ErrVersion:       refusalText,
	fsm.ErrStale:         refusalText,
	fsm.ErrCluster:       refusalText,
	fsm.ErrNoCluster:     refusalText,
	fsm.ErrToken:         refusalText,
	fsm.ErrTokenExists:   refusalText,
	fsm.ErrNoToken:       refusalText,
	fsm.ErrInUse:         refusalText,
	fsm.ErrGrant:         refusalText,
	fsm.ErrNoGrant:       refusalText,
	fsm.ErrLockout:       refusalText,
	fsm.ErrDenied:        refusalText,
	fsm.ErrRoutes:        refusalText,
	fsm.ErrRoutesChanged: refusalText,
	fsm.ErrNoLoad:        refusalText,
	fsm.ErrApp:           refusalText,
	fsm.ErrOutdated:      refusalText,
	fsm.ErrReserved:      refusalText,
	fsm.ErrForgotten:     refusalText,
}

func refusalText(_ *server.Request, f *fsm.Refusal) error { return unknownException(f.Error()) }

// unknownException returns an UnknownException, whose text clients show to the user.
func unknownException(text string) error {
	return &proto.UnknownError{Status: proto.StatusUnknownException, Text: text}
}

// objectNotExist is the exception for an object that was destroyed while r was running.
func objectNotExist(r *server.Request) error {
	return &proto.NotExistError{Status: proto.StatusObjectNotExist, Identity: r.Identity,
		Facet: r.Facet, Operation: string(r.Operation)}
}

// wireError converts an error from Cluster.Propose to the exception for the client of r. Errors for a lost quorum or an
// unknown outcome keep their text.
func wireError(r *server.Request, err error) error {
	var refusal *fsm.Refusal
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*proto.UnknownError)): // a denial, which is already an exception
		return err
	case errors.As(err, &refusal):
		if answer := wireErrors[refusal.Kind]; answer != nil {
			return answer(r, refusal)
		}
		return unknownException(refusal.Error())
	case err == context.DeadlineExceeded, err == context.Canceled: // not errors.Is: wrappers have better texts
		return unknownException("outcome unknown: the cluster did not answer in time")
	}
	return unknownException(err.Error())
}

// nestedError converts an error from calling a link's target, as Ice does when an exception propagates through a
// servant. NotExist and Unknown exceptions pass unchanged, a user exception becomes UnknownUserException, and a
// connection failure becomes UnknownLocalException.
func nestedError(err error) error {
	var missing *proto.NotExistError
	var unknown *proto.UnknownError
	if errors.As(err, &missing) || errors.As(err, &unknown) {
		return err
	}
	if user, ok := errors.AsType[*proto.UserException](err); ok {
		return &proto.UnknownError{Status: proto.StatusUnknownUserException, Text: user.TypeID}
	}
	return &proto.UnknownError{Status: proto.StatusUnknownLocalException, Text: err.Error()}
}
