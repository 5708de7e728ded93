package partition

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// maxViews bounds the attempts of one read. Each ErrGone stands for a change of the log, so more than a few in a row are not expected.
const maxViews = 16

var viewPool = sync.Pool{New: func() any { return new(reader.View) }}

// readState is the applied state that one attempt of a read sees, with the means to read the log.
type readState struct {
	log      *segment.Log
	reader   *reader.Reader
	view     *reader.View // empty at first; released after the attempt
	image    *Image
	manifest *Manifest
	Ends

	generation uint64
}

// restrictView completes a view of the log with what only the state machine knows.
func (p *Replica) restrictView(s readState, start, end uint64) {
	s.view.End = min(s.view.End, end)
	if s.image != nil {
		s.view.Image.Records, s.view.Image.Start, s.view.Image.Partition = s.image.Records, start, p.cfg.Partition
	}
}

// readConsistently calls attempt until the log and the applied state that it saw belong together. It is the only place where a read is
// retried. attempt must discard what an earlier attempt has produced.
func (p *Replica) readConsistently(attempt func(readState) error) error {
	log := p.log.Load()
	if log == nil {
		return ErrClosed
	}
	view := viewPool.Get().(*reader.View)
	defer viewPool.Put(view)
	for gone := 0; ; {
		// The purge generation is read before the end and again after the messages. A purge stores next (0) before the generation, and
		// moves the log's views to the new generation before next grows again. So an unchanged generation means that the end belonged
		// to the messages, and nothing uncommitted was read.
		generation, keep := p.generation.Load(), p.keep.Load()
		ends, image, manifest := p.Ends(), p.image.Load(), p.manifest.Load()
		if ends.Next > 0 { // otherwise the image may be one that a purge is about to drop
			ends.Next, ends.Stable = max(ends.Next, image.Boundary()), max(ends.Stable, image.Boundary())
			if !p.Transactional() {
				ends.Readable = ends.Next
			}
		}
		err := attempt(readState{
			log: log, reader: p.logReader(), view: view, image: image, manifest: manifest, Ends: ends, generation: generation,
		})
		view.Release()
		switch {
		case errors.Is(err, segment.ErrClosed), p.log.Load() != log:
			return ErrClosed
		case p.image.Load() != image: // the view may lack the segments that the new image replaces
		case p.manifest.Load() != manifest: // a view without the segments that were offloaded since would have skipped them
		case p.generation.Load() != generation: // an error is void too: without its image, a purged log seems to have lost its beginning
		case p.keep.Load() != keep && p.Transactional(): // the trim may have dropped the aborts of batches that were read
		case errors.Is(err, reader.ErrGone) && gone < maxViews:
			gone++
		case err != nil:
			return fmt.Errorf("poll partition %d/%d/%d: %w", p.cfg.Stream, p.cfg.Topic, p.cfg.Partition, err)
		default:
			return nil
		}
	}
}

// logReader returns the partition's reader. It is created on first use, so that a partition without consumers does not pay for it.
func (p *Replica) logReader() *reader.Reader {
	r := p.reader.Load()
	if r == nil {
		r = reader.New(p.cfg.Keys, p.cfg.ReadCache)
		p.reader.Store(r) // replacing that of a concurrent call loses at most a cursor
	}
	return r
}

// localReads is the context of all reads. Their sources are local files or cached blocks, which ignore it.
var localReads = context.Background()

// OffsetAtTime returns the first local offset from the compaction boundary on that was appended at or after a time, or the next offset.
// It may be called from any goroutine.
func (p *Replica) OffsetAtTime(at uint64) (offset uint64, err error) {
	err = p.readConsistently(func(s readState) error {
		if err := s.log.ViewAtTime(s.view, at); err != nil {
			return err
		}
		s.view.DeletedBefore = p.keep.Load()
		first, found, err := s.reader.OffsetAtTime(localReads, s.view, at, p.horizon())
		if offset = s.Next; found {
			offset = min(first, s.Next)
		}
		return err
	})
	return offset, err
}
