package backup

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestRestoreWaitsForUploads(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for name, tt := range map[string]struct {
			bytes          int
			cause          string
			backlog, waits time.Duration
			fails          bool
		}{
			"between checks": {bytes: 1 << 20, backlog: time.Hour},
			"no backlog":     {bytes: 64 << 20},
			"slow uploads":   {bytes: 64 << 20, backlog: 10 * time.Minute, waits: 10 * time.Minute},
			"short outage":   {bytes: 64 << 20, cause: "no route", backlog: time.Minute, waits: time.Minute},
			"long outage":    {bytes: 64 << 20, cause: "no route", backlog: time.Hour, waits: 5 * time.Minute, fails: true},
			"once compacted": {bytes: 64 << 20, cause: partition.ErrHasImage.Error(), backlog: time.Hour},
		} {
			began := time.Now()
			w := uploadWait{status: func(context.Context) (p wire.TieredPartition, _ error) {
				if p.PendingBytes = 1 << 30; time.Since(began) < tt.backlog {
					p.PendingBytes, p.PendingAge, p.Error = 1<<30+1, uint64(time.Since(began).Microseconds()), tt.cause
				}
				return p, nil
			}}
			err := w.admit(t.Context(), tt.bytes)
			if time.Since(began) != tt.waits || (err != nil) != tt.fails || tt.fails && !strings.Contains(err.Error(), tt.cause) {
				t.Errorf("%s: got %v after %v", name, err, time.Since(began))
			}
		}
	})
}

func TestRestoreWaitsForOffloadsOnAFullDisk(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, tt := range []struct {
			frees       bool
			full, waits time.Duration
		}{{true, time.Minute, time.Minute}, {true, time.Hour, uploadPatience}, {false, time.Minute, 0}} {
			w, began := uploadWait{frees: tt.frees}, time.Now()
			err := w.retryWhileFull(t.Context(), func() error {
				if time.Since(began) < tt.full {
					return wire.ErrCannotAppendMessage
				}
				return nil
			})
			if time.Since(began) != tt.waits || (err == nil) != (tt.waits == tt.full) {
				t.Errorf("%+v: got %v after %v", tt, err, time.Since(began))
			}
		}
	})
}
