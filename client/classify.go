package client

import (
	"errors"

	"github.com/whippetmq/whippet/wire"
)

// reaction is what an answer means for the request it answers.
type reaction uint8

const (
	// reactFatal: the request failed; sending it again changes nothing.
	reactFatal reaction = iota
	// reactRetry: never admitted (58); send it again here, at once and then with
	// a growing pause. In a cluster the route is refreshed first.
	reactRetry
	// reactUnknown: may have been applied (57 and everything that a client raises
	// after the frame left); only a resend under the same identity is safe.
	reactUnknown
	// reactRefresh: the target was not found. Refresh what is known of the topic
	// and its route and try once more, then give up.
	reactRefresh
	// reactReconnect: never admitted, because the session or the connection is gone; log in again, then retry.
	reactReconnect
	// reactApplied: applied earlier, the reply is gone (59).
	reactApplied
)

func (r reaction) String() string {
	return [...]string{"fatal", "retry here", "outcome unknown", "refresh route", "reconnect", "applied"}[r]
}

// classify interprets the code of a complete reply. No other function does so, and the table test covers every code of the protocol.
//
// Not found (20, 1009, 1010, 2010, 2011, 3007) is reactRefresh, because a node whose metadata lags returns it for a topic that was just
// created. A caller that requested the resource itself treats it as fatal.
func classify(code wire.ErrorCode) reaction {
	switch code {
	case wire.ErrTransientNotAccepted:
		return reactRetry
	case wire.ErrTransientNotCommitted:
		return reactUnknown
	case wire.ErrRequestAlreadyApplied:
		return reactApplied
	case wire.ErrResourceNotFound, wire.ErrStreamIdNotFound, wire.ErrStreamNameNotFound,
		wire.ErrTopicIdNotFound, wire.ErrTopicNameNotFound, wire.ErrPartitionNotFound:
		return reactRefresh
	case wire.ErrUnauthenticated, wire.ErrStaleClient, wire.ErrNotConnected, wire.ErrCannotEstablishConnection:
		return reactReconnect
	case wire.ErrDisconnected, wire.ErrTcpError, wire.ErrQuicError, wire.ErrConnectionClosed,
		wire.ErrEmptyResponse, wire.ErrWebSocketReceiveError, wire.ErrWebSocketSendError:
		// Raised by clients for a connection that broke; should one arrive in a
		// reply, nothing is known about the request.
		return reactUnknown
	}
	return reactFatal
}

// rejectsLogin reports whether a login failed permanently, so that a retry with the same credentials would fail too.
func rejectsLogin(err error) bool {
	for _, code := range [...]wire.ErrorCode{
		wire.ErrInvalidCredentials, wire.ErrInvalidUsername, wire.ErrInvalidPassword, wire.ErrUserInactive,
		wire.ErrInvalidPersonalAccessToken, wire.ErrPersonalAccessTokenExpired,
		wire.ErrIncompatibleProtocolVersion, wire.ErrInvalidFormat, wire.ErrInvalidCommand,
		wire.ErrInvalidTlsDomain, wire.ErrInvalidTlsCertificate, wire.ErrInvalidTlsCertificatePath,
	} {
		if errors.Is(err, code) {
			return true
		}
	}
	return errors.Is(err, errHTTP)
}
