package snapshot

import (
	"context"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Receiver is the follower's side of one group's transfers. Raft acknowledges a snapshot as soon as it is stepped, so the Receiver holds
// the message back until the files are in place.
type Receiver struct {
	service *Service
	dir     Dir

	stage       stage
	download    *Download
	message     *raftpb.Message // the newest one for download
	next        *raftpb.Message // a different snapshot that arrived meanwhile
	sinceReport int             // ticks
	redundant   *raftpb.Message // a snapshot that the log already covers, not yet stepped
}

type stage uint8

const (
	idle stage = iota
	downloading
	downloaded
	installing
)

// NewReceiver returns the receiver of the group whose files are in path.
func (s *Service) NewReceiver(path string) Receiver {
	return Receiver{service: s, dir: Dir{s.cfg.FS, path}}
}

// Active reports whether a transfer is in progress, which needs Tick.
func (r *Receiver) Active() bool { return r.stage != idle }

// Busy reports whether another goroutine is using the group's files.
func (r *Receiver) Busy() bool { return r.stage == downloading || r.stage == installing }

// Accept takes a snapshot that the log does not cover. It returns a download for the caller to Run and Finish, or nil if one exists.
func (r *Receiver) Accept(ctx context.Context, m *raftpb.Message, manifest *Manifest, log *segment.Log) *Download {
	switch d := r.download; {
	case d == nil:
		ctx, cancel := context.WithCancel(ctx)
		r.stage, r.message, r.sinceReport = downloading, m, 0
		r.download = &Download{
			Manifest: manifest, service: r.service, dir: r.dir, log: log, source: r.service.NewSource(m.GetFrom()), ctx: ctx, cancel: cancel,
		}
		r.download.source.move = slices.Contains(m.GetSnapshot().GetMetadata().GetConfState().GetLearners(), m.GetTo())
		r.download.left.Store(manifest.segmentBytes())
		return r.download
	case d.Manifest.Index == manifest.Index && d.Manifest.Term == manifest.Term && d.source.replica == m.GetFrom():
		r.message = m // the same offer, possibly in a newer term
	default:
		r.next = m // two downloads would share a directory, so this one waits
		d.cancel()
	}
	return nil
}

// Finish takes the outcome of Download.Run. If the download failed and the leader should retry at once, it returns the message that says
// so. After a local error it does not: the retry would fail too, and the leader's timeout provides the backoff.
func (r *Receiver) Finish(err error) (report side.Message, send bool) {
	if err == nil {
		r.stage = downloaded
		return report, false
	}
	report = r.download.report(side.CopyFailed)
	r.Discard()
	return report, !IsLocal(err)
}

// TakeNext discards a download that is not running and was superseded, and returns the newer snapshot, or nil. Its download reuses
// the files fetched so far.
func (r *Receiver) TakeNext() *raftpb.Message {
	next := r.next
	if next != nil {
		r.Discard()
	}
	return next
}

// Downloaded returns the manifest and message of a snapshot that is ready to be installed, or nil.
func (r *Receiver) Downloaded() (*Manifest, *raftpb.Message) {
	if r.stage != downloaded {
		return nil, nil
	}
	return r.download.Manifest, r.message
}

// BeginInstall records that the files are being replaced, until Discard. That invalidates a deferred snapshot.
func (r *Receiver) BeginInstall() { r.stage, r.redundant = installing, nil }

// Cancel interrupts a running download. Its outcome is still reported.
func (r *Receiver) Cancel() {
	if r.download != nil {
		r.download.cancel()
	}
}

// Discard forgets the transfer, which must not be running.
func (r *Receiver) Discard() { r.stage, r.download, r.message, r.next = idle, nil, nil, nil }

// Defer holds a snapshot that the log already covers until raft may see it; nil drops it.
func (r *Receiver) Defer(m *raftpb.Message) { r.redundant = m }

// Deferred returns the snapshot that was passed to Defer.
func (r *Receiver) Deferred() *raftpb.Message { return r.redundant }

// Tick returns a progress report when one is due. A download, or the wait for its slot, can outlast the leader's timeout.
func (r *Receiver) Tick() (report side.Message, send bool) {
	if r.sinceReport++; r.download == nil || r.sinceReport < max(1, r.service.cfg.ElectionTicks/2) {
		return report, false
	}
	r.sinceReport = 0
	return r.download.report(side.CopyProgress), true
}
