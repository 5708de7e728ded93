package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// Errors of this package. Server errors are [wire.ErrorCode] values. Match both kinds with errors.Is.
var (
	// ErrOutcomeUnknown means that the request may or may not have been applied, and the client could not find out before the deadline.
	// Sending it again may apply it twice. See [OutcomeUnknownError].
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrNotAdmitted means that the request was not applied and never will be. It is safe to send it again.
	ErrNotAdmitted = errors.New("not admitted")
	// ErrClosed means that the client, producer or consumer was closed.
	ErrClosed = errors.New("client closed")
	// ErrBlocked means that a write to the partition has an unknown outcome and cannot be retried any more. The client sends nothing to that
	// partition until the write's producer calls [Producer.Abandon] or is closed, or any producer of the topic calls [Producer.Unblock].
	// The error also matches ErrNotAdmitted or ErrOutcomeUnknown, which describes the caller's own message.
	ErrBlocked = errors.New("partition blocked by a write of unknown outcome")
	// ErrMessageTooLarge means that a message does not fit into a batch of the producer or a frame of the server.
	ErrMessageTooLarge = errors.New("message too large")
	// ErrAutoCommitLost means that the reply to a poll with auto-commit was lost. The committed offset may have moved past messages that
	// were never received.
	ErrAutoCommitLost = errors.New("reply to a poll with auto-commit was lost")
)

// Error categories. Each matches several of the server's error codes.
var (
	// ErrNotFound means that the stream, topic, partition, group, user, client, mirror, queue or offset does not exist.
	ErrNotFound error = &codeGroup{"not found", []wire.ErrorCode{
		wire.ErrResourceNotFound, wire.ErrStreamIdNotFound, wire.ErrStreamNameNotFound, wire.ErrTopicIdNotFound,
		wire.ErrTopicNameNotFound, wire.ErrPartitionNotFound, wire.ErrConsumerGroupIdNotFound,
		wire.ErrConsumerGroupNameNotFound, wire.ErrConsumerGroupMemberNotFound, wire.ErrConsumerOffsetNotFound,
		wire.ErrClientNotFound, wire.ErrMirrorNotFound, wire.ErrQueueNotFound, wire.ErrStaleReceipt,
	}}
	// ErrAlreadyExists means that the name is in use.
	ErrAlreadyExists error = &codeGroup{"already exists", []wire.ErrorCode{
		wire.ErrStreamNameAlreadyExists, wire.ErrTopicNameAlreadyExists, wire.ErrConsumerGroupNameAlreadyExists,
		wire.ErrUserAlreadyExists, wire.ErrPersonalAccessTokenAlreadyExists, wire.ErrMirrorExists, wire.ErrQueueExists,
	}}
	// ErrUnauthorized means that the credentials are invalid, or that the user lacks the permission.
	ErrUnauthorized error = &codeGroup{"unauthorized", []wire.ErrorCode{
		wire.ErrUnauthenticated, wire.ErrUnauthorized, wire.ErrInvalidCredentials, wire.ErrInvalidUsername,
		wire.ErrInvalidPassword, wire.ErrInvalidPersonalAccessToken, wire.ErrPersonalAccessTokenExpired,
	}}
	// ErrUnavailable means that no server could be reached, or that none accepted the request in time. It is transient: the client keeps
	// trying to connect.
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

// OutcomeUnknownError identifies a write of unknown outcome. It matches ErrOutcomeUnknown and its cause, but not categories such as
// ErrNotFound or ErrUnavailable, nor status 58, because a caller that retries after those could apply the write twice.
type OutcomeUnknownError struct {
	// Operation is the name of the command, for example "SendMessages".
	Operation string
	// Client and Request are the client ID and the request ID of the write. They are zero if the server does not deduplicate it.
	Client  wire.U128
	Request uint64
	// Cause is the last failure: a lost connection, error 57 or a deadline.
	Cause error
}

// Error describes the write.
func (e *OutcomeUnknownError) Error() string {
	// The text of status 58 calls a retry safe, but it is the answer to only one of the attempts.
	cause := strings.ReplaceAll(fmt.Sprint(e.Cause), wire.ErrTransientNotAccepted.Text(), "the node did not accept one of the attempts")
	if e.Client.IsZero() && e.Request == 0 {
		return fmt.Sprintf("%s: outcome unknown: %v", e.Operation, cause)
	}
	return fmt.Sprintf("%s (request %d of client %s): outcome unknown: %v", e.Operation, e.Request, e.Client.Hex(), cause)
}

// Is reports whether target is ErrOutcomeUnknown or matches the cause.
func (e *OutcomeUnknownError) Is(target error) bool {
	_, grouped := target.(*codeGroup)
	invitesRetry := grouped || target == ErrNotAdmitted || target == error(wire.ErrTransientNotAccepted)
	return target == ErrOutcomeUnknown || !invitesRetry && errors.Is(e.Cause, target)
}

// As calls errors.As on the cause.
func (e *OutcomeUnknownError) As(target any) bool { return errors.As(e.Cause, target) }

// notAdmitted wraps the reason why a request was given up without having been
// applied.
func notAdmitted(operation string, cause error) error {
	return fmt.Errorf("%s: %w: %w", operation, ErrNotAdmitted, cause)
}

// LinkError reports a connection that was lost or could not be established. It matches ErrUnavailable, unless the server rejected the
// credentials.
type LinkError struct {
	Address string
	// Op is the operation that failed: "dial", "sign in" (the login), "read", "write", "evicted" or "timeout".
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

// Unwrap returns the cause.
func (e *LinkError) Unwrap() error { return e.Err }

// Is reports whether target is ErrUnavailable, unless the server rejected the credentials.
func (e *LinkError) Is(target error) bool { return target == ErrUnavailable && !rejectsLogin(e.Err) }
