package wire

// ErrorCode is a protocol error in its wire form, a number. It implements error, and errors.Is compares by number. Zero is not an error.
type ErrorCode uint32

// Class determines what a client may do after an error; see docs/internals/protocol/errors.md.
type Class uint8

// Classes of errors.
const (
	// ClassTerminal means that the request failed, and that a retry would fail too.
	ClassTerminal Class = iota
	// ClassOutcomeUnknown (57) means that the request may or may not have been applied. Only a retry of the same frame with the same
	// identity is safe.
	ClassOutcomeUnknown
	// ClassNotAdmitted (58) means that the request was never admitted, and may be retried on any node.
	ClassNotAdmitted
	// ClassSessionLost means that the connection or the session has ended. Reconnect and log in again, then see NothingWritten.
	ClassSessionLost
	// ClassApplied (59) means that the request was applied earlier, and its reply is no longer available.
	ClassApplied
)

// String returns the name of the class.
func (c Class) String() string {
	switch c {
	case ClassTerminal:
		return "terminal"
	case ClassOutcomeUnknown:
		return "outcome unknown"
	case ClassNotAdmitted:
		return "not admitted"
	case ClassSessionLost:
		return "session lost"
	case ClassApplied:
		return "applied"
	}
	return "Class(" + utoa(uint64(c)) + ")"
}

func (c ErrorCode) row() *errorRow {
	lo, hi := 0, len(errorTable)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if errorTable[mid].code < c {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo < len(errorTable) && errorTable[lo].code == c {
		return &errorTable[lo]
	}
	return nil
}

// Known reports whether the code is in the table. A client surfaces an unknown
// code as ErrError; see Surface.
func (c ErrorCode) Known() bool { return c.row() != nil }

// Surface returns the code itself, or ErrError if it is not in the table.
func (c ErrorCode) Surface() ErrorCode {
	if c.Known() {
		return c
	}
	return ErrError
}

// Name is the name in the protocol's table, for example "StreamIdNotFound".
func (c ErrorCode) Name() string {
	if r := c.row(); r != nil {
		return r.name
	}
	if r, ok := refusalCodes[c]; ok {
		return r.name
	}
	return "Unknown"
}

// Snake is the name that the HTTP API uses, for example "stream_id_not_found".
func (c ErrorCode) Snake() string {
	if r := c.row(); r != nil {
		return r.snake
	}
	return "unknown"
}

// Class returns the class of the error. Unknown codes are terminal.
func (c ErrorCode) Class() Class {
	if r := c.row(); r != nil {
		return r.class
	}
	return ClassTerminal
}

// Is reports whether target is a category of codes that covers this one.
func (c ErrorCode) Is(target error) bool {
	g, ok := target.(interface{ Covers(c ErrorCode) bool })
	return ok && g.Covers(c)
}

// NothingWritten reports whether the error proves that the request was not applied, although the session was lost or the request rejected:
// 9, 40, 58, 61.
func (c ErrorCode) NothingWritten() bool {
	switch c {
	case ErrCannotEstablishConnection, ErrUnauthenticated, ErrNotConnected, ErrTransientNotAccepted:
		return true
	}
	return false
}

// Error returns the text and the code.
func (c ErrorCode) Error() string {
	return c.Text() + " (" + c.Name() + ", code " + utoa(uint64(c)) + ")"
}

// Text returns a human-readable description, without the code. For codes that users of this protocol never encounter, it is the name split
// into words.
func (c ErrorCode) Text() string {
	if s := errorText(c); s != "" {
		return s
	}
	if r, ok := refusalCodes[c]; ok {
		return r.text
	}
	r := c.row()
	if r == nil {
		return "unknown error"
	}
	b := []byte(r.snake)
	for i := range b {
		if b[i] == '_' {
			b[i] = ' '
		}
	}
	return string(b)
}
