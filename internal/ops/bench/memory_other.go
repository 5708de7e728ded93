//go:build !linux

package bench

import (
	"context"
	"fmt"
	"io"
)

// TouchMemory says that it does nothing.
func TouchMemory(_ context.Context, progress io.Writer) error {
	if progress != nil {
		_, _ = fmt.Fprintln(progress, "pre-faulting memory is supported only on Linux: the first run may be slower than later ones")
	}
	return nil
}
