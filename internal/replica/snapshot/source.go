package snapshot

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/pace"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Dialer opens transfer connections to other nodes, which pass them to Service.Serve.
type Dialer interface {
	DialBulk(ctx context.Context, to uint64) (net.Conn, error)
}

// Source fetches files from one replica. It belongs to one goroutine.
type Source struct {
	dialer  Dialer
	replica uint64 // raft ID
	move    bool   // its copies fill a learner
	pacer   *pace.Pacer
	conn    net.Conn // nil = not connected
}

// NewSource returns a source that connects on first use. The caller must close it.
func (s *Service) NewSource(replica uint64) Source {
	return Source{dialer: s.cfg.Dialer, replica: replica, pacer: s.receiving}
}

// FetchSegment passes the bytes from..to of a segment, named by its first index and purge generation, to take.
func (s *Source) FetchSegment(ctx context.Context, id group.ID, first, generation uint64, from, to int64, take func([]byte) error) error {
	return s.fetch(ctx, request{what: bulkSegment, group: id, index: first, generation: generation, from: from, to: to}, take)
}

func (s *Source) fetch(ctx context.Context, q request, take func([]byte) error) error {
	if s.dialer == nil {
		return errors.New("snapshot: no dialer is configured")
	}
	conn, err := s.conn, error(nil)
	if conn == nil {
		conn, err = s.dialer.DialBulk(ctx, membership.Node(s.replica))
	}
	if err == nil {
		s.conn = conn
		defer interruptOnDone(ctx, conn)()
		q.move = s.move
		err = fetch(ctx, conn, q, func(chunk []byte) error {
			if err := take(chunk); err != nil || !s.move {
				return err
			}
			return s.pacer.Wait(ctx, int64(len(chunk)))
		})
	}
	if err != nil {
		s.Close() // the rest of this response would be mistaken for the next one
		return fmt.Errorf("from node %d: %w", membership.Node(s.replica), err)
	}
	return nil
}

// Close closes the connection, if there is one.
func (s *Source) Close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}

type localError struct{ error }

func (e *localError) Unwrap() error { return e.error }

// Local marks an error, unless it is nil, as a failure of this node, which neither a retry nor another source can fix.
func Local(err error) error {
	if err == nil {
		return nil
	}
	return &localError{err}
}

// IsLocal reports whether an error was marked by Local.
func IsLocal(err error) bool {
	_, local := errors.AsType[*localError](err)
	return local
}

// IsMissing reports whether a source responded but does not have the expected bytes.
func IsMissing(err error) bool {
	_, wrong := errors.AsType[*segment.VerifyError](err)
	return wrong || errors.Is(err, errNotFound)
}
