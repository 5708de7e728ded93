package client

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

// linkLog is the hook of [WithLogger].
type linkLog struct {
	log  *slog.Logger
	down sync.Map // addresses whose last dial failed: the next failures are details

	uncompressed sync.Once
}

// OnLinkDial logs a connection that was made, or was not.
func (l *linkLog) OnLinkDial(address, role string, took time.Duration, err error) {
	if err == nil {
		l.down.Delete(address)
		l.log.Info("connected", "address", address, "role", role, "took", took)
		return
	}
	level := slog.LevelWarn
	if _, again := l.down.Swap(address, true); again {
		level = slog.LevelDebug
	}
	l.log.Log(context.Background(), level, "cannot connect", "address", address, "role", role, "error", err)
}

// OnCompression warns of the first batch that was sent plain for lack of support.
func (l *linkLog) OnCompression(result string, _, _ int) {
	if result == compressionUnsupported {
		l.uncompressed.Do(func() {
			l.log.Warn("the server or transport does not support compression; batches are sent uncompressed")
		})
	}
}

// OnLinkClose logs a connection that ended.
func (l *linkLog) OnLinkClose(address, role string, err error) {
	if isWanted(err) || errors.Is(err, ErrClosed) || errors.Is(err, errRecovered) || errors.Is(err, errSignedOut) {
		l.log.Debug("disconnected", "address", address, "role", role)
		return
	}
	l.log.Warn("connection lost", "address", address, "role", role, "error", err)
}
