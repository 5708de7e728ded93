package core

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// ErrNegative ends a command that has printed a negative answer: it exits with 1 and reports no error.
var ErrNegative = errors.New("the answer is no")

// NothingChanged adds to an error that the command had no effect.
func NothingChanged(err error) error { return fmt.Errorf("%w; nothing was changed", err) }

// IgnoreNotFound returns nil for an error that reports a missing object.
func IgnoreNotFound(err error) error {
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

// UsageError is a mistake in the arguments that the grammar cannot see.
type UsageError struct{ msg string }

func (e *UsageError) Error() string { return e.msg }

// BadUsage returns a [UsageError], which ends the command with its usage and exit code 2.
func BadUsage(format string, args ...any) error { return &UsageError{fmt.Sprintf(format, args...)} }

// NoExtension reports whether a server does not know a command of Whippet's own.
func NoExtension(err error) bool {
	return errors.Is(err, wire.ErrInvalidCommand) || errors.Is(err, wire.ErrFeatureUnavailable)
}

// ErrShown ends parsing after something was printed instead of running a command.
var ErrShown = errors.New("shown")

// ACLHint is the advice for a denied request.
const ACLHint = `If the cluster has ACLs, "whippet acl check" names the deciding rule.`

// NotFoundError names a missing object. It replaces the error of the request, which may repeat "not found" at each layer.
type NotFoundError struct {
	Object string
	Code   wire.ErrorCode
	Terse  bool // omit the code, which only scripts need
}

func (e *NotFoundError) Error() string {
	if e.Terse {
		return e.Object + " not found"
	}
	return fmt.Sprintf("%s not found (%s, code %d)", e.Object, e.Code.Name(), uint32(e.Code))
}

func (e *NotFoundError) Unwrap() error { return e.Code }

// AdvisedError comes with its own advice.
type AdvisedError struct{ Text, hint string }

// WithAdvice returns an error whose text is followed by a line of advice.
func WithAdvice(text, advice string) *AdvisedError { return &AdvisedError{text, advice} }

func (e *AdvisedError) Error() string { return e.Text }

func (e *AdvisedError) Advice() string { return e.hint }
