package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
)

// tracer writes what the client does to the file of --debug; it implements the client's hooks.
type tracer struct {
	file *os.File
	log  *slog.Logger
}

func openTrace(path string) (*tracer, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the trace: %w", err)
	}
	return &tracer{file: f, log: slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelDebug}))}, nil
}

func (t *tracer) close() { _ = t.file.Close() }

// OnLinkDial logs a dial.
func (t *tracer) OnLinkDial(address, role string, took time.Duration, err error) {
	t.log.Debug("dial", "address", address, "role", role, "took", took, "err", err)
}

// OnLinkClose logs the end of a connection.
func (t *tracer) OnLinkClose(address, role string, err error) {
	t.log.Debug("connection closed", "address", address, "role", role, "err", err)
}

// OnRefusal logs a request that the server refused for now.
func (t *tracer) OnRefusal(address string, code uint32) {
	t.log.Debug("refused", "address", address, "code", code)
}

// patience prints a notice, once, that the command is waiting for a server that does not respond yet.
type patience struct {
	ctx   context.Context // the command's; once it has ended, nothing is tried again
	w     io.Writer
	quiet bool

	mu     sync.Mutex
	silent []string // addresses that have not answered
	all    int      // how many there are
	told   bool
}

// OnLinkDial notes when a dial has failed to each address. One that was taken and ended without an answer, as at the port of another
// transport, counts.
func (p *patience) OnLinkDial(address, role string, _ time.Duration, err error) {
	var lost *client.LinkError
	if role != "coordinator" || p.quiet || p.ctx.Err() != nil || errors.Is(err, context.Canceled) ||
		!errors.As(err, &lost) || !errors.Is(err, client.ErrUnavailable) || errors.As(err, new(*refusedError)) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.silent, address) {
		p.silent = append(p.silent, address)
	}
	if len(p.silent) >= p.all && !p.told {
		p.told = true
		_, _ = fmt.Fprintf(p.w, "Cannot connect to %s (%v); retrying.\n", strings.Join(p.silent, ", "), err)
	}
}
