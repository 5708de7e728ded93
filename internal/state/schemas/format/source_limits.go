package format

import "fmt"

// Limits of a schema together with its references.
const (
	MaxBytes      = 1 << 20
	MaxReferences = 1000
	MaxDepth      = 100
)

// The errors for a schema beyond the limits.
var (
	ErrTooLarge          = fmt.Errorf("the schema and its references exceed %d MiB", MaxBytes>>20)
	ErrTooManyReferences = fmt.Errorf("the schema has more than %d references", MaxReferences)

	errTooDeep  = fmt.Errorf("it is nested more than %d levels deep", MaxDepth)
	errLongName = fmt.Errorf("the full name of a type exceeds %d bytes", maxTypeName)
)

func checkSize(sources []Source) error {
	if len(sources)-1 > MaxReferences {
		return ErrTooManyReferences
	}
	size := 0
	for _, s := range sources {
		if size += len(s.Text); size > MaxBytes {
			return ErrTooLarge
		}
	}
	return nil
}

// The libraries cannot be interrupted while they compile a schema, so they get none that would take them more than seconds.

// maxTypeName limits the full name of a type, which is copied into the full name of each member.
const maxTypeName = 512
