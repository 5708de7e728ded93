// Package snapshot transfers a checkpoint and segment files to a replica that needs entries which the leader's log no longer has.
//
// Raft's snapshot message carries only a Manifest. The leader's Sender pins the listed segments and keeps the checkpoint in memory. The
// follower's Receiver downloads them over a dedicated connection (bulk.go) into a staging directory while the group keeps running, and
// Dir swaps them in atomically. Sender and Receiver belong to the goroutine that runs their group.
package snapshot

import (
	"encoding/binary"
	"log/slog"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/pace"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

var le = binary.LittleEndian

// Config configures a Service.
type Config struct {
	FS     vfs.FS
	Space  *nodedir.Space
	Dialer Dialer // nil = downloads fail
	Keys   *record.Keys
	// StateKeys returns the keys that the checkpoint in a directory needs. It is required with Keys.
	StateKeys     func(id group.ID, dir string) ([]record.KeyID, error)
	Clock         clock.Clock
	Logger        *slog.Logger
	Tick          time.Duration
	ElectionTicks int
	Deadline      time.Duration // how long an offer may pin a log
	MoveRate      int64         // bytes per second of the copies that fill learners, in each direction; 0 = unlimited
	NoRetry       bool          // for simulations, in which a download must not sleep
	// Log returns the log and the directory of a running group, or nil.
	Log func(group.ID) (_ *segment.Log, dir string)
}

// Service holds what the transfers of one node share: their slots and the published offers. It is safe for concurrent use.
type Service struct {
	cfg                                   Config
	offerSlots, downloadSlots, serveSlots slots
	sending, receiving                    *pace.Pacer
	offers                                sync.Map // group.ID to *Offer
}

// NewService returns a service with all slots free.
func NewService(cfg Config) *Service {
	return &Service{
		cfg: cfg, offerSlots: newSlots(), downloadSlots: newSlots(), serveSlots: newSlots(),
		sending: pace.New(cfg.MoveRate, pace.Burst), receiving: pace.New(cfg.MoveRate, pace.Burst),
	}
}

// Offers returns the number of offers that are published or being prepared.
func (s *Service) Offers() int { return len(s.offerSlots.all) }

// MovedBytes returns how many bytes this node has downloaded to fill learners.
func (s *Service) MovedBytes() int64 { return s.receiving.Total() }
