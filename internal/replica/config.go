package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

const (
	// maxEntryBytes bounds the data of one entry of the metadata, and by default of a partition.
	maxEntryBytes = 64<<20 + 256
	// maxShardRequests bounds the requests of a shard that are submitted and have no outcome yet.
	maxShardRequests = 1 << 16
)

// Config is the configuration of a Host. Fields without a word on zero must be set.
type Config struct {
	FS        vfs.FS
	Dir       string   // the node's directory: node.meta, votes.log, the lock, the ballast
	NodeID    uint64   // replica id + 1
	ClusterID [16]byte // of the cluster's name
	BootID    string   // of the running kernel; empty = read from the system
	Clock     clock.Clock
	Rand      io.Reader    // for the directory id; nil = crypto/rand
	Logger    *slog.Logger // nil = nothing is logged
	Transport Transport    // nil = no other nodes
	Bulk      Bulk         // nil = the Transport, if it is one; else replicas cannot be filled by copying
	Keys      *record.Keys // for checking the encrypted batches that other nodes send; nil = none

	// DiskWaits counts the operations of the log writers, and the rounds of the votes writer. nil = nobody asks.
	DiskWaits *vfs.OpCounter

	// Memory has the accounts from which the bounds in bytes come that are not given below. nil = those of a node of its own.
	Memory *memory.Accounts

	Shards        int           // of partitions, besides the one of the metadata; 0 = GOMAXPROCS
	Tick          time.Duration // 0 = 100 ms
	ElectionTicks int           // election timeout in ticks; 0 = 10
	CacheBytes    int64         // tail cache per shard; 0 = its part of memory.Cache

	// MaxOpenFiles bounds the open segment files of the node. A file with bytes that were not flushed is open: with more
	// such files at a time each one more costs a flush, unless the file system can be flushed as a whole. 0 = 1024.
	MaxOpenFiles int

	// MaxBatchBytes bounds a new entry of a partition, however it arrives. Entries that are in a log already are not subject to it.
	// 0 = 64 MiB and a header.
	MaxBatchBytes int
	// MaxGroupBytes bounds the requests of one group that are submitted and have no outcome yet. Above it Submit waits; a
	// larger request is let in while half of it is free. 0 = an eighth of the shard's part of memory.Queues.
	MaxGroupBytes int64
	// MaxUncommittedBytes is raft's bound of a leader's entries that are not committed, above which it refuses proposals; with
	// MaxGroupBytes below it, only entries without a waiting request can reach it. 0 = MaxGroupBytes and one entry.
	MaxUncommittedBytes int64

	// BallastBytes is what a file in Dir keeps occupied, to be given back when the disk is full, so that what is in
	// raft's hands and what keeps a group alive can still be written. 0 = 64 MiB, but never more than an eighth of the
	// disk; negative = none.
	BallastBytes int64
	// ReserveBytes is the free space below which requests are refused with ErrDiskFull. 0 = 16 MiB, but never more than
	// a 32nd of the disk; negative = none.
	ReserveBytes int64

	// CheckpointBytes is the log between two checkpoints of a group. 0 = 64 MiB.
	CheckpointBytes int64

	// VotesBytes is the size from which the log of votes is rewritten, provided that at least half of it is dead. 0 = 1 MiB.
	VotesBytes int64

	// JournalBytes is the size of the journal, through which small writes to several groups share a flush. 0 = none; a journal that an
	// earlier process has left is replayed in any case.
	JournalBytes int64

	// TransferDeadline is how long an offer keeps the log from being deleted; a copy that is not done then goes on with a
	// new offer. 0 = 10 min.
	TransferDeadline time.Duration

	// MoveRate limits the copies that fill learners, in bytes per second for each direction. 0 = unlimited; otherwise at least 1 MiB/s.
	// A manual host cannot wait, so it must have none.
	MoveRate int64

	// VerifyCopies has the voters that stay scrubbed before one is demoted.
	VerifyCopies bool

	// Manual starts no goroutines: the host's owner calls Host.Turn until it reports false. For simulations, in which nothing may wait for
	// another goroutine.
	Manual bool
}

func (c *Config) setDefaults() error {
	switch {
	case c.FS == nil:
		return errors.New("replica: file system is not set")
	case c.Dir == "":
		return errors.New("replica: directory is not set")
	case c.NodeID == 0:
		return errors.New("replica: node ID must not be 0")
	case c.NodeID > membership.MaxNode:
		return fmt.Errorf("replica: node ID %d exceeds %d", c.NodeID, membership.MaxNode)
	case c.MoveRate != 0 && c.Manual:
		return errors.New("replica: a manual host cannot limit the move rate")
	case c.MoveRate != 0 && c.MoveRate < snapshot.MinMoveRate:
		return fmt.Errorf("replica: move rate is %d bytes per second, must be 0 or at least %d", c.MoveRate, snapshot.MinMoveRate)
	case c.Clock == nil:
		return errors.New("replica: clock is not set")
	case c.Shards < 0:
		return fmt.Errorf("replica: invalid shard count %d", c.Shards)
	}
	setDefault(&c.Shards, runtime.GOMAXPROCS(0))
	setDefault(&c.Tick, 100*time.Millisecond)
	setDefault(&c.ElectionTicks, 10)
	setDefault(&c.DiskWaits, new(vfs.OpCounter))
	if c.Memory == nil {
		c.Memory = memory.New(memory.Unlimited, c.Shards+1, 1)
	}
	setDefault(&c.CacheBytes, c.Memory[memory.Cache].Part)
	setDefault(&c.MaxOpenFiles, 1024)
	setDefault(&c.MaxGroupBytes, c.Memory[memory.Queues].Part/8)
	setDefault(&c.MaxBatchBytes, maxEntryBytes)
	setDefault(&c.MaxUncommittedBytes, c.MaxGroupBytes+int64(max(c.MaxBatchBytes, maxEntryBytes)))
	setDefault(&c.CheckpointBytes, 64<<20)
	setDefault(&c.TransferDeadline, 10*time.Minute)
	if c.Bulk == nil {
		c.Bulk, _ = c.Transport.(Bulk)
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.ElectionTicks < 2 {
		return fmt.Errorf("replica: election timeout is %d ticks, must be at least 2", c.ElectionTicks)
	}
	return nil
}

func (c *Config) electionTimeout() time.Duration { return time.Duration(c.ElectionTicks) * c.Tick }

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// GroupConfig is the configuration of one group on this node.
type GroupConfig struct {
	ID             GroupID
	Dir            string   // the group's own directory
	Voters         []uint64 // node IDs of the founders: the configuration at index 0 of the log, which never changes
	SegmentBytes   int64    // size at which a segment is sealed; 0 = the log's default
	ControlBytes   int64    // the same for control records; 0 = the log's default
	FirstOffset    uint64   // of the messages, in a group that is new here; it never changes
	FirstTerm      uint64   // in which a replica without a vote begins; if it rises, call Group.RaiseTerm
	Persisted      bool     // every append is flushed before it is acknowledged; if it changes, call Group.SetPersisted
	PersistControl bool     // appends that carry control entries of the Machine (consumer offsets) are
	Preferred      bool     // this node is the preferred leader
	LargeEntries   bool     // Config.MaxBatchBytes does not apply, as in the metadata group
	StateOnly      bool     // the log has no messages, so a checkpoint replaces it, as in the metadata group
	Machine        Machine
	Labels         []any // what log lines say of the group, beside its id: keys and values

	Epoch      uint64                // of this node's raft ID; 0 = it is a founder. Otherwise it starts empty, and is filled by the leader
	Assignment membership.Assignment // as of the start; see Mover.Assign
	RefuseLost bool                  // never restart a group whose replicas were all lost; a sole one fails with ErrReplicaLost

	// Watched reports whether a reader waits for the next commit. It is called on the shard, and may be nil.
	Watched func() bool

	// ConfirmCopy reports whether other nodes have every committed entry of the metadata group. It must work without links, and return
	// within seconds. If it is nil, an unreadable log is always kept.
	ConfirmCopy func(context.Context) bool

	// KnowsTableOf reports whether the assignment of the metadata group is at least as new as a node's table. A recovery election waits for
	// that. It is called on the shard, and may be nil.
	KnowsTableOf func(node uint64) bool

	// HasEpoch reports whether the metadata group's own log has the assignment of an epoch. One that was only learned from a peer serves a
	// recovery election, but a leader does not act on it. It is called on the shard, and may be nil.
	HasEpoch func(epoch uint64) bool

	// Archive writes the bytes of a corrupt range from a copy outside the group, or returns ErrNoCopy. The caller verifies them. It is
	// called on any goroutine, and must give up when it makes no progress. nil = there is no such copy.
	Archive func(context.Context, *segment.CorruptRange, io.Writer) error
}

func (c *GroupConfig) stateOnly() bool { return c.StateOnly || c.ID == MetadataGroup }

func (c *GroupConfig) validate() error {
	switch {
	case c.Dir == "":
		return fmt.Errorf("replica: group %s: directory is not set", c.ID)
	case c.Machine == nil:
		return fmt.Errorf("replica: group %s: state machine is not set", c.ID)
	case len(c.Voters) == 0:
		return fmt.Errorf("replica: group %s: no voters", c.ID)
	}
	for _, v := range c.Voters {
		if v == 0 {
			return fmt.Errorf("replica: group %s: voter ID must not be 0", c.ID)
		}
	}
	if err := c.Assignment.Validate(); err != nil {
		return fmt.Errorf("replica: group %s: %w", c.ID, err)
	}
	return nil
}
