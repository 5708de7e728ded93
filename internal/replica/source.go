package replica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/whippetmq/whippet/internal/segment"
)

// source is a node from which files of a group are fetched. It belongs to one goroutine.
type source struct {
	bulk Bulk
	node uint64
	conn net.Conn // nil = none yet, or it broke
}

// fetch asks the node, and cuts the connection when ctx ends.
func (s *source) fetch(ctx context.Context, q question, take func([]byte) error) error {
	if s.bulk == nil {
		return errors.New("replica: no connections for copying are configured")
	}
	conn, err := s.conn, error(nil)
	if conn == nil {
		conn, err = s.bulk.DialBulk(ctx, s.node)
	}
	if err == nil {
		s.conn = conn
		defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
		err = fetch(ctx, conn, q, take)
	}
	if err != nil {
		s.close() // the rest of this answer would be taken for the next one
		return fmt.Errorf("from node %d: %w", s.node, err)
	}
	return nil
}

func (s *source) close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}

// localError is a failure of this node: to ask again, or somebody else, does not help.
type localError struct{ error }

func (e *localError) Unwrap() error { return e.error }

func isLocal(err error) bool {
	_, local := errors.AsType[*localError](err)
	return local
}

// isLacking reports whether a source has answered, and does not have the right bytes.
func isLacking(err error) bool {
	_, wrong := errors.AsType[*segment.PieceError](err)
	return wrong || errors.Is(err, errNotHere)
}
