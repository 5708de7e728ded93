package client

import (
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// A batch is compressed by its lane's goroutine, just before it is first written to a link whose server accepts it. Partitions therefore
// compress in parallel, and neither the application nor a link's reader waits for it. The plain form is kept until the write is
// released, because a retry may go to another node.

// Results for [HookCompression].
const (
	compressionApplied     = "compressed"
	compressionNoGain      = "incompressible"
	compressionUnsupported = "unsupported"
)

// batchForms are the forms in which the batch of a send can be written.
type batchForms struct {
	plain         wire.Batch // fixed when the write is pushed
	compressed    *buffer    // nil = not tried yet, or not smaller
	compressTried bool
	result        string // for the link that it was last written to
}

// choose returns the bytes to write to l, and the result for HookCompression.
func (f *batchForms) choose(l *link) (bulk []byte, result string) {
	switch {
	case !f.compressTried || !l.caps.compression:
		return f.plain, compressionUnsupported
	case f.compressed == nil:
		return f.plain, compressionNoGain
	}
	return f.compressed.b, compressionApplied
}

func (ln *lane) compresses() bool {
	return ln.key.kind == laneSend && ln.c.o.Compression != NoCompression
}

// compress carries out stepCompress. ln.mu is not held, so w may be canceled meanwhile.
func (ln *lane) compress(w *write) {
	smaller := ln.c.compress(w.forms.plain)
	var fx effects
	ln.mu.Lock()
	ln.core.finishCompression(smaller, &fx)
	ln.mu.Unlock()
	ln.apply(&fx)
}

// finishCompression takes the result of stepCompress.
func (k *laneCore) finishCompression(smaller *buffer, fx *effects) {
	w := k.compressing
	w.forms.compressed, k.compressing = smaller, nil
	if !slices.Contains(k.list, w) {
		fx.released = append(fx.released, w)
	}
}

// plainBytes returns the uncompressed size of a send's batch. It reads only what was fixed when the write was pushed.
func (w *write) plainBytes() int {
	if w.forms != nil {
		return len(w.forms.plain)
	}
	return len(w.bulk)
}
