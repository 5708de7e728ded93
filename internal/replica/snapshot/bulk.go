package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// The protocol of a transfer connection. The dialer sends any number of requests, one at a time.
//
//	request (48):  0  4  magic "WPB1"
//	               4  1  what: 1 = checkpoint, 2 = segment
//	               5  1  1 = the copy fills a learner, and is subject to the rate limit
//	               6  2  zero
//	               8  8  group
//	              16  8  index of the checkpoint, or first index of the segment
//	              24  8  purge generation of the segment
//	              32  8  first byte wanted
//	              40  8  end of the range (exclusive)
//	response (16): 0  4  magic "WPB1"
//	               4  1  0 = data follows, 1 = not found, 2 = busy, or the log is not open
//	               5  3  zero
//	               8  8  number of bytes that follow
//	chunk  (16+n): 0  4  length of the chunk, at most 64 KiB; 0 = the sender cannot read the file
//	               4  4  zero
//	               8  8  XXH3-64 of its bytes
//	              16  n  bytes
//
// Chunks follow until the announced bytes are complete. Either side may close the connection.
const (
	bulkMagic    = 'W' | 'P'<<8 | 'B'<<16 | '1'<<24
	bulkRequest  = 48
	bulkResponse = 16
	bulkChunk    = 16
	bulkBytes    = 64 << 10

	bulkCheckpoint = 1
	bulkSegment    = 2

	bulkFollows  = 0
	bulkNotFound = 1
	bulkBusy     = 2

	// bulkIdle limits the time between two requests, and the time for one chunk.
	bulkIdle = 10 * time.Second
)

var (
	errBulk     = errors.New("snapshot: malformed message")
	errNotFound = errors.New("snapshot: requested data not found on the peer")
	errBusy     = errors.New("snapshot: peer is serving too many transfers, or its replica is not running")
	errPeerDisk = errors.New("snapshot: peer cannot read the file")
)

type request struct {
	what       byte
	group      group.ID
	index      uint64
	generation uint64
	from, to   int64
	move       bool
}

func (q *request) append(b []byte) []byte {
	b = le.AppendUint32(b, bulkMagic)
	move := byte(0)
	if q.move {
		move = 1
	}
	b = append(b, q.what, move, 0, 0)
	b = le.AppendUint64(b, uint64(q.group))
	b = le.AppendUint64(b, q.index)
	b = le.AppendUint64(b, q.generation)
	b = le.AppendUint64(b, uint64(q.from))
	return le.AppendUint64(b, uint64(q.to))
}

func decodeRequest(b []byte) (request, error) {
	q := request{
		what: b[4], group: group.ID(le.Uint64(b[8:])), index: le.Uint64(b[16:]), generation: le.Uint64(b[24:]),
		from: int64(le.Uint64(b[32:])), to: int64(le.Uint64(b[40:])), move: b[5] == 1,
	}
	if le.Uint32(b) != bulkMagic || q.what != bulkCheckpoint && q.what != bulkSegment || q.from < 0 || q.to < q.from || q.to > maxPieceBytes {
		return q, errBulk
	}
	return q, nil
}

// Serve answers requests on a connection until it fails, is idle for too long, or ctx ends. It does not close the connection.
func (s *Service) Serve(ctx context.Context, conn net.Conn) error {
	defer interruptOnDone(ctx, conn)()
	b := make([]byte, bulkChunk+bulkBytes)
	for {
		if err := s.serveRequest(ctx, conn, b); err != nil {
			return err
		}
	}
}

// interruptOnDone makes reads and writes on conn fail when ctx ends, by setting a deadline in the past.
func interruptOnDone(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
}

func (s *Service) serveRequest(ctx context.Context, conn net.Conn, b []byte) error {
	if err := extendDeadline(ctx, conn); err != nil {
		return err
	}
	if _, err := io.ReadFull(conn, b[:bulkRequest]); err != nil {
		return err
	}
	q, err := decodeRequest(b)
	if err != nil {
		return err
	}
	respond := func(status byte, bytes int64) error {
		a := append(le.AppendUint32(b[:0], bulkMagic), status, 0, 0, 0)
		_, err := conn.Write(le.AppendUint64(a, uint64(bytes)))
		return err
	}
	// Reject rather than queue: the peer has a deadline, and retries.
	if !s.serveSlots.tryAcquire(q.move) {
		return respond(bulkBusy, 0)
	}
	defer s.serveSlots.release(q.move)
	source, done, err := s.openFile(q)
	switch {
	case errors.Is(err, errBusy):
		return respond(bulkBusy, 0)
	case errors.Is(err, errNotFound):
		s.cfg.Logger.Debug("requested snapshot data not found", "group", q.group, "index", q.index)
		return respond(bulkNotFound, 0)
	case err != nil:
		return errors.Join(respond(bulkFollows, q.to-q.from), reportUnreadable(conn, err))
	}
	defer done()
	if err := respond(bulkFollows, q.to-q.from); err != nil {
		return err
	}
	for at := q.from; at < q.to; {
		n := min(q.to-at, bulkBytes)
		if q.move {
			if err := s.sending.Wait(ctx, n); err != nil {
				return err
			}
		}
		chunk := b[bulkChunk : bulkChunk+n]
		if got, err := source.ReadAt(chunk, at); int64(got) < n {
			return reportUnreadable(conn, err)
		}
		le.PutUint32(b, uint32(n))
		le.PutUint32(b[4:], 0)
		le.PutUint64(b[8:], xxh3.Hash(chunk))
		if err := extendDeadline(ctx, conn); err != nil {
			return err
		}
		if _, err := conn.Write(b[:bulkChunk+n]); err != nil {
			return err
		}
		at += n
	}
	return nil
}

// reportUnreadable sends the empty chunk, and returns an error that ends the connection.
func reportUnreadable(conn net.Conn, cause error) error {
	_, _ = conn.Write(make([]byte, bulkChunk)) // the connection is closed either way
	return fmt.Errorf("snapshot: read file: %w", cause)
}

// extendDeadline gives the peer time for its next step.
func extendDeadline(ctx context.Context, conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(bulkIdle)); err != nil {
		return err
	}
	return ctx.Err() // checked last, because interruptOnDone sets a deadline too
}

// openFile opens the requested checkpoint or segment. An open file outlives its deletion, so retention need not wait for it.
//
// errNotFound allows the peer to give up the data, and to remove this replica. So only an open log reports it: one that is starting,
// fenced or being replaced may have the only intact copy.
func (s *Service) openFile(q request) (source io.ReaderAt, done func(), err error) {
	log, dir := s.cfg.Log(q.group)
	if log == nil {
		return nil, nil, errBusy
	}
	if q.what == bulkCheckpoint {
		published, _ := s.offers.Load(q.group)
		if o, ok := published.(*Offer); ok && o.manifest.Index == q.index && q.to <= int64(len(o.checkpoint)) {
			return bytes.NewReader(o.checkpoint), func() {}, nil
		}
		return nil, nil, errNotFound
	}
	defer log.Pin()() // before the segments are listed, or one could be deleted in between
	for _, seg := range log.Segments() {
		if seg.FirstIndex != q.index || seg.Generation != q.generation {
			continue
		}
		f, err := s.cfg.FS.OpenFile(seg.File, os.O_RDONLY)
		if vfs.IsNotExist(err) {
			break
		} else if err != nil {
			return nil, nil, err
		}
		// Only the size is checked here. The receiver verifies the content against its manifest.
		size, err := f.Size()
		if err == nil && size >= q.to {
			return f, func() { _ = f.Close() }, nil
		}
		if _ = f.Close(); err != nil {
			return nil, nil, err
		}
		break
	}
	if errors.Is(log.Err(), segment.ErrClosed) {
		return nil, nil, errBusy
	}
	return s.openQuarantined(dir, q)
}

// openQuarantined opens a segment of a log that was set aside. The copy that justified this may turn out to be corrupt, and the
// quarantined file then has the only intact bytes of that range.
//
// Nothing repairs these files, so a peer must not wait for them: what cannot be read counts as missing.
func (s *Service) openQuarantined(dir string, q request) (source io.ReaderAt, done func(), err error) {
	name, err := segment.List(s.cfg.FS, filepath.Join(dir, QuarantineName)).SegmentFrom(uint64(q.group), q.generation, q.index)
	if err != nil || name == "" {
		return nil, nil, errNotFound
	}
	f, err := s.cfg.FS.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return nil, nil, errNotFound
	}
	return zeroFilled{f}, func() { _ = f.Close() }, nil
}

// zeroFilled reads zeros in place of missing and unreadable bytes. The receiver's verification rejects them.
type zeroFilled struct{ file io.ReaderAt }

func (z zeroFilled) ReadAt(b []byte, at int64) (int, error) {
	n, _ := z.file.ReadAt(b, at)
	clear(b[n:])
	return len(b), nil
}

// fetch sends a request and passes the verified chunks of the response to take, in order.
func fetch(ctx context.Context, conn net.Conn, q request, take func(chunk []byte) error) error {
	if err := extendDeadline(ctx, conn); err != nil {
		return err
	}
	if _, err := conn.Write(q.append(make([]byte, 0, bulkRequest))); err != nil {
		return fmt.Errorf("snapshot: send request: %w", err)
	}
	var head [bulkResponse]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return fmt.Errorf("snapshot: read response: %w", err)
	}
	switch {
	case le.Uint32(head[:]) != bulkMagic:
		return errBulk
	case head[4] == bulkNotFound:
		return errNotFound
	case head[4] == bulkBusy:
		return errBusy
	case head[4] != bulkFollows || le.Uint64(head[8:]) != uint64(q.to-q.from):
		return errBulk
	}
	buf := make([]byte, min(q.to-q.from, bulkBytes))
	for left := q.to - q.from; left > 0; {
		if err := extendDeadline(ctx, conn); err != nil {
			return err
		}
		if _, err := io.ReadFull(conn, head[:bulkChunk]); err != nil {
			return fmt.Errorf("snapshot: read response: %w", err)
		}
		n := int64(le.Uint32(head[:]))
		if n == 0 {
			return errPeerDisk
		}
		// The length comes from another node.
		if n > min(left, bulkBytes) {
			return errBulk
		}
		chunk := buf[:n]
		if _, err := io.ReadFull(conn, chunk); err != nil {
			return fmt.Errorf("snapshot: read response: %w", err)
		}
		if xxh3.Hash(chunk) != le.Uint64(head[8:]) {
			return fmt.Errorf("%w: chunk checksum mismatch", errBulk)
		}
		if err := take(chunk); err != nil {
			return err
		}
		left -= n
	}
	return nil
}
