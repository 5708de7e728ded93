package store

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// Read reads from the local log, and has corruption repaired from other replicas. res grows if a batch needs more memory.
func (p *Partition) Read(ctx context.Context, q partition.PollQuery, res *Reservation, out *partition.PollResult) error {
	for repaired := false; ; {
		q.MaxBatch = res.Bytes
		before := p.machine.Manifest()
		err := p.machine.Poll(q, out)
		if errors.Is(err, partition.ErrTierGap) && !p.hasTierGap(before) {
			return partition.ErrClosed
		}
		if err == nil && q.Strategy != wire.FromOffset(out.First) && (p.lacksCompacted() || p.lacksOffloaded()) {
			out.Release()
			err = partition.ErrClosed
		}
		if large, ok := errors.AsType[*reader.LargeError](err); ok {
			out.Release() // hold nothing while waiting
			err = res.resize(ctx, large.Size)
		} else if _, corrupt := errors.AsType[*record.CorruptionError](err); corrupt && !repaired {
			out.Release()
			repair, cancel := context.WithTimeout(ctx, ReadWait)
			err, repaired = p.raft.Repair(repair, err), true
			cancel()
		} else {
			return err
		}
		if err != nil {
			return err
		}
	}
}

// ReadStatus returns the status for an error of Read, and logs an unexpected one. It tells the errors of tiered storage apart.
func (p *Partition) ReadStatus(err error) error {
	if remote := remoteError(err); remote != nil {
		return remote
	}
	return p.reportReadError(err)
}

// reportReadError returns the status for an error of Read, and logs the error unless it is transient or has been logged.
func (p *Partition) reportReadError(err error) wire.ErrorCode {
	switch {
	case errors.Is(err, replica.ErrNoCopy), errors.Is(err, partition.ErrTierGap), remoteError(err) != nil:
		return wire.ErrCannotReadMessage
	case errors.Is(err, partition.ErrClosed), errors.Is(err, wire.ErrTransientNotAccepted), errors.Is(err, replica.ErrRepair):
		return wire.ErrTransientNotAccepted
	case errors.Is(err, partition.ErrSkipping):
		return wire.ErrTransientNotAccepted
	case errors.As(err, new(*record.CorruptionError)) && p.Follows():
		return wire.ErrTransientNotAccepted // files are missing here, and the primary could not be reached
	}
	p.store.cfg.Logger.Error("poll failed", p.Labels("error", err)...)
	if _, encrypted := errors.AsType[*record.DecryptError](err); encrypted {
		return wire.ErrCannotDecryptData
	}
	return wire.ErrCannotReadMessage
}

// ReadError means that a follower cannot read messages that the primary may have.
type ReadError struct {
	part *Partition
	err  error
}

func (e *ReadError) Error() string { return e.err.Error() }

// Report logs the error and returns its status. It is for when the primary could not help.
func (e *ReadError) Report() wire.ErrorCode { return e.part.reportReadError(e.err) }
