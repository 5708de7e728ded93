package objstore

import "context"

// Copier is optionally implemented by a [Store] that can copy an object without downloading it.
type Copier interface {
	// Copy stores the object sourceName of a source under a name, with the guarantees of Put. It fails with [errors.ErrUnsupported] if
	// it cannot copy from that source.
	Copy(ctx context.Context, name string, source Store, sourceName string) error
}
