package connect

import (
	"errors"
	"fmt"
)

// The errors for which the CLI has advice of its own.
var (
	ErrMissingCredentials = errors.New("missing credentials")
	ErrLoginTimeout       = errors.New("login timed out")
	ErrLonePassword       = badUsage("--password requires --username")
)

// UsageError is a mistake in the connection's flags.
type UsageError string

func (e UsageError) Error() string { return string(e) }

func badUsage(format string, args ...any) error { return UsageError(fmt.Sprintf(format, args...)) }

// advisedError comes with a remedy, which the CLI prints below it.
type advisedError struct{ text, advice string }

func (e *advisedError) Error() string  { return e.text }
func (e *advisedError) Advice() string { return e.advice }

// missingLoginError is [ErrMissingCredentials] with its own remedy.
type missingLoginError struct{ advisedError }

func (*missingLoginError) Unwrap() error { return ErrMissingCredentials }
