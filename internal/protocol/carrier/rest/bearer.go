package rest

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// TokenSource returns the current token of a trusted issuer.
type TokenSource func(context.Context) (string, error)

// RejectedError means that a server does not accept the token of a [TokenSource].
type RejectedError struct {
	Reason string // empty unless the server has named a cause
}

func (e *RejectedError) Error() string { return "the token is rejected" }

func rejection(answer []byte) *RejectedError {
	var body struct{ Reason string }
	_, general := command.Describe(wire.ErrUnauthenticated)
	if json.Unmarshal(answer, &body) != nil || body.Reason == general {
		return &RejectedError{}
	}
	return &RejectedError{body.Reason}
}

// useBearer checks that the server accepts the source's token, and finds its user.
func (s *speaker) useBearer(ctx context.Context, bearer TokenSource) (err error) {
	s.bearer = bearer
	s.token, err = bearer(ctx)
	if err != nil {
		return err
	}
	answer, err := s.do(ctx, exchange{method: http.MethodGet, path: "/users/me", effect: command.Read, checksBearer: true})
	if err != nil {
		return err
	}
	var user struct{ ID uint32 }
	if json.Unmarshal(answer, &user) != nil {
		return wire.ErrInvalidFormat
	}
	s.bearerUser = user.ID
	return nil
}
