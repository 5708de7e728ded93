package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// Private tagged fields of DescribeShareGroupOffsets. A mirror sets an empty QueueProgressTag on a group of the request.
const (
	// QueueProgressTag on a partition of the response has its QueueExport.Progress.
	QueueProgressTag = 0x5749
	// QueueWorkersTag on a partition of the response is empty, and stands for QueueExport.HasWorkers.
	QueueWorkersTag = 0x574a
	// QueueDeadLettersTag on a topic of the response is empty, and means that nothing forbids sending its dead letters.
	QueueDeadLettersTag = 0x574b
)

// QueueExport is the state of a queue in a partition, for a backup or a mirror.
type QueueExport struct {
	// Progress is the committed [share.Progress], in its portable form and encoded.
	Progress []byte
	// HasWorkers means that a worker holds a lock or waits for messages.
	HasWorkers bool
}

// Export returns the state of the queue.
func (q *Queue) Export() (out QueueExport, _ error) {
	if err := q.update(func(d *share.Dispatcher) { out.HasWorkers = d.Status().Locked > 0 || q.waiters.Len() > 0 }); err != nil {
		return out, err
	}
	lease, progress, _ := q.Part.machine.OpenShare(q.lease.Queue)
	log, ok := q.Part.machine.ShareBounds(lease)
	if !ok {
		return out, wire.ErrTransientNotAccepted
	}
	progress = progress.Portable(log)
	out.Progress = progress.Append(nil)
	return out, nil
}

// ImportMode says what a QueueImport does. Nodes exchange its values.
type ImportMode uint8

// The modes of an import.
const (
	ImportRestore ImportMode = iota // replace the progress
	ImportCopy                      // follow a mirror's source
	ImportCompare                   // only report what ImportCopy would do
)

// QueueImport has the progress of a queue in another cluster.
type QueueImport struct {
	Progress share.Progress
	// LogStart is the first offset that a mirror's source had after it reported the progress.
	LogStart uint64
}

// ImportResult is the result of a copy or a comparison.
type ImportResult struct {
	Differs bool // a copy would change the progress, now or once the log has caught up
	Local   bool // workers have used the queue in this cluster
}

// Import needs metadata.PortableQueues. If it changes the progress, it closes q like a reset.
func (q *Queue) Import(ctx context.Context, mode ImportMode, in QueueImport) (result ImportResult, _ error) {
	p := q.Part
	w := partition.ShareWrite{
		Op: partition.RestoreShare, ShareLease: q.lease, Generation: p.machine.Generation(), Offset: in.LogStart, Progress: in.Progress,
	}
	if mode != ImportRestore {
		w.Op = partition.CopyShare
		if result.Differs, result.Local = p.machine.PreviewShareCopy(&w); !result.Differs || mode != ImportCopy {
			result.Differs = result.Differs || mode == ImportCompare && in.Progress.Frontier() > p.machine.Ends().Readable
			return result, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, CommitWait)
	defer cancel()
	defer p.CheckRetention() // as in Reset
	return ImportResult{Local: result.Local}, p.commitShare(ctx, w)
}
