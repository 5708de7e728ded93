package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// Errors of this package. Errors of the server are [wire.ErrorCode] values;
// both kinds are matched with errors.Is.
var (
	// ErrOutcomeUnknown: the request may or may not have been applied and the
	// client could not find out before the deadline. Sending it again may apply
	// it twice. See [OutcomeUnknownError].
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrNotAdmitted: the request was never applied and never will be. Sending
	// it again is safe.
	ErrNotAdmitted = errors.New("not admitted")
	// ErrClosed: the client, producer or consumer was closed.
	ErrClosed = errors.New("client closed")
	// ErrBlocked: an older write to the same partition has an unknown outcome,
	// and its producer, which may be another one of the client, has not decided
	// about it yet, see [Producer.Resolve].
	ErrBlocked = errors.New("partition blocked by a write of unknown outcome")
	// ErrMessageTooLarge: a message does not fit a batch of the producer or a
	// frame of the server.
	ErrMessageTooLarge = errors.New("message too large")
	// ErrAutoCommitLost: the reply to a poll with auto-commit was lost. The
	// stored offset may have moved past messages that nobody received.
	ErrAutoCommitLost = errors.New("reply to a poll with auto-commit was lost")
)

// What an error means, whatever it is about. Each covers a group of the server's
// codes.
var (
	// ErrNotFound: the stream, topic, partition, group, user, client or offset does
	// not exist.
	ErrNotFound error = &codeGroup{"not found", []wire.ErrorCode{
		wire.ErrResourceNotFound, wire.ErrStreamIdNotFound, wire.ErrStreamNameNotFound, wire.ErrTopicIdNotFound,
		wire.ErrTopicNameNotFound, wire.ErrPartitionNotFound, wire.ErrConsumerGroupIdNotFound,
		wire.ErrConsumerGroupNameNotFound, wire.ErrConsumerGroupMemberNotFound, wire.ErrConsumerOffsetNotFound,
		wire.ErrClientNotFound,
	}}
	// ErrAlreadyExists: the name is taken.
	ErrAlreadyExists error = &codeGroup{"already exists", []wire.ErrorCode{
		wire.ErrStreamNameAlreadyExists, wire.ErrTopicNameAlreadyExists, wire.ErrConsumerGroupNameAlreadyExists,
		wire.ErrUserAlreadyExists, wire.ErrPersonalAccessTokenAlreadyExists,
	}}
	// ErrUnauthorized: the credentials are wrong, or the user may not do that.
	ErrUnauthorized error = &codeGroup{"unauthorized", []wire.ErrorCode{
		wire.ErrUnauthenticated, wire.ErrUnauthorized, wire.ErrInvalidCredentials, wire.ErrInvalidUsername,
		wire.ErrInvalidPassword, wire.ErrInvalidPersonalAccessToken, wire.ErrPersonalAccessTokenExpired,
	}}
	// ErrUnavailable: no server could be reached, or none took the request in time.
	// It passes: the client goes on trying to connect.
	ErrUnavailable error = &codeGroup{"unavailable", []wire.ErrorCode{
		wire.ErrCannotEstablishConnection, wire.ErrNotConnected, wire.ErrTransientNotAccepted,
	}}
)

// codeGroup is an error that the codes of a group match.
type codeGroup struct {
	text  string
	codes []wire.ErrorCode
}

// Error names the group.
func (g *codeGroup) Error() string { return g.text }

// Covers is asked by [wire.ErrorCode.Is].
func (g *codeGroup) Covers(c wire.ErrorCode) bool { return slices.Contains(g.codes, c) }

// errTimeout ends what the client itself gives up.
var errTimeout = fmt.Errorf("%w: %w", ErrUnavailable, context.DeadlineExceeded)

// OutcomeUnknownError says which write has an unknown outcome. It matches
// ErrOutcomeUnknown and its cause, but neither ErrNotFound nor ErrUnavailable and
// the like: whoever sends again after those would send it twice.
type OutcomeUnknownError struct {
	// Operation is what was asked, for example "SendMessages".
	Operation string
	// Client and Request are the identity it was written under.
	Client  wire.U128
	Request uint64
	// Cause is the last thing that was seen: a lost connection, 57, a deadline.
	Cause error
}

// Error describes the write.
func (e *OutcomeUnknownError) Error() string {
	return fmt.Sprintf("%s (request %d of client %s): outcome unknown: %v", e.Operation, e.Request, e.Client.Hex(), e.Cause)
}

// Is matches ErrOutcomeUnknown and the cause.
func (e *OutcomeUnknownError) Is(target error) bool {
	_, grouped := target.(*codeGroup)
	return target == ErrOutcomeUnknown || !grouped && errors.Is(e.Cause, target)
}

// As finds the cause.
func (e *OutcomeUnknownError) As(target any) bool { return errors.As(e.Cause, target) }

// notAdmitted wraps the reason why a request was given up without having been
// applied.
func notAdmitted(operation string, cause error) error {
	return fmt.Errorf("%s: %w: %w", operation, ErrNotAdmitted, cause)
}

// LinkError is a connection that was lost or could not be made. It matches
// ErrUnavailable, unless the server refused the credentials.
type LinkError struct {
	Address string
	// Op is what failed: "dial", "sign in", "read", "write", "evicted", "timeout".
	Op  string
	Err error
}

// Error describes the failure.
func (e *LinkError) Error() string {
	op := e.Op
	switch op {
	case "sign in":
		op = "log in to"
	case "sign out":
		op = "log out of"
	case "evicted":
		op = "disconnected by"
		if rejectsLogin(e.Err) {
			op = "rejected by"
		}
	}
	return fmt.Sprintf("%s %s: %v", op, e.Address, e.Err)
}

// Unwrap gives the cause.
func (e *LinkError) Unwrap() error { return e.Err }

// Is matches ErrUnavailable.
func (e *LinkError) Is(target error) bool { return target == ErrUnavailable && !rejectsLogin(e.Err) }
