package carrier

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/quic-go/quic-go"
)

// Streams is implemented by a node's connections that carry requests on separate streams. Streams are read one after the other, in the
// order in which the client opened them, and each reply goes to the stream of its request.
type Streams interface {
	// Current returns the stream of the bytes that were read last. It is called by the reader.
	Current() *Stream
	// Multiplex sets whether the next stream is read while earlier ones await their replies. It is called by the reader.
	Multiplex(on bool)
	// Reply is called by the writer before it writes the reply to a request on s, in the order of the writes. hasFrame is false if the
	// request gets no reply. A nil stream is the one being served, if any.
	Reply(s *Stream, hasFrame bool)
}

// Stream is a stream of requests and their replies. Iggy's clients use a stream per request, and Whippet's client keeps using one.
type Stream struct {
	// MaxPending is how many requests of the connection may await their replies while the client can still open further streams.
	MaxPending int

	s *quic.Stream

	// Guarded by quicServed.mu.
	open     int  // requests that await their replies
	finished bool // by the client
	closed   bool
}

// Context ends when the stream takes no more replies, for example because the client has stopped it.
func (s *Stream) Context() context.Context { return s.s.Context() }

// quicServed is a node's side of a QUIC connection.
type quicServed struct {
	*quic.Conn
	maxStreams int
	consumed   atomic.Uint64 // bytes that were read

	// Of the reader.
	asked       splitter
	multiplexed bool

	// Of the writer.
	replied splitter
	targets []*Stream // of the next frames

	mu       sync.Mutex
	reading  context.Context // ends with the connection, at the read deadline, or when a new deadline replaces it
	stop     context.CancelFunc
	current  *Stream // the last one that was accepted
	answered chan struct{}
}

// PeerClosed reports whether the connection has ended.
func (c *quicServed) PeerClosed() bool { return c.Context().Err() != nil }

// Current implements Streams.
func (c *quicServed) Current() *Stream { return c.current } // only the reader changes it

// Multiplex implements Streams.
func (c *quicServed) Multiplex(on bool) { c.multiplexed = on }

// Reply implements Streams.
func (c *quicServed) Reply(s *Stream, hasFrame bool) {
	if hasFrame {
		c.targets = append(c.targets, s)
	} else {
		c.countReply(s)
	}
}

// Read implements net.Conn.
func (c *quicServed) Read(p []byte) (int, error) {
	for {
		s, err := c.accept()
		if err != nil {
			return 0, err
		}
		n, err := s.s.Read(p)
		c.consumed.Add(uint64(n))
		c.mu.Lock()
		for rest := p[:n]; len(rest) > 0; {
			m, end := c.asked.next(rest)
			if rest = rest[m:]; end {
				s.open++
			}
		}
		if errors.Is(err, io.EOF) || abandoned(err) {
			s.finished, err = true, nil
			if c.asked.inside() {
				err = io.ErrUnexpectedEOF
			}
			c.closeIfDone(s)
		}
		c.mu.Unlock()
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// abandoned reports whether the client has canceled a stream. That ends one request, not the connection.
func abandoned(err error) bool {
	var canceled *quic.StreamError
	return errors.As(err, &canceled) && canceled.Remote
}

// accept returns the stream that is being read, or the next one.
func (c *quicServed) accept() (*Stream, error) {
	for {
		c.mu.Lock()
		s, reading := c.current, c.reading
		unread, unanswered := s != nil && !s.finished, s != nil && !s.closed
		ended := context.Cause(reading) // under the mutex, so never that of a replaced context
		c.mu.Unlock()
		switch {
		case unread:
			return s, nil
		case ended != nil:
			return nil, over(ended)
		case unanswered && !c.multiplexed:
			select {
			case <-c.answered:
			case <-reading.Done():
			}
			continue
		}
		next, err := c.AcceptStream(reading)
		if err != nil && reading.Err() == nil {
			return nil, over(err) // streams hear of a connection's end before its context does
		}
		if err == nil {
			c.mu.Lock()
			c.current = &Stream{MaxPending: c.maxStreams, s: next}
			deadline, _ := c.reading.Deadline()
			_ = next.SetReadDeadline(deadline) // never fails
			c.mu.Unlock()
		}
	}
}

// over turns the client's closing of the connection into the end of the stream of bytes.
func over(err error) error {
	if left := (*quic.ApplicationError)(nil); errors.As(err, &left) && left.Remote {
		return io.EOF
	}
	return err
}

// closeIfDone closes a stream that the client has finished and whose requests are answered. It requires c.mu to be held.
func (c *quicServed) closeIfDone(s *Stream) {
	if s.closed || !s.finished || s.open > 0 {
		return
	}
	_ = s.s.Close() // the client may have gone
	s.closed = true
	select {
	case c.answered <- struct{}{}:
	default:
	}
}

func (c *quicServed) countReply(s *Stream) {
	if s != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		s.open--
		c.closeIfDone(s)
	}
}

// Write implements net.Conn. A frame that answers no request is dropped while no stream is open: the client learns that its session has
// ended from the reply to its next request.
func (c *quicServed) Write(p []byte) (done int, err error) {
	for done < len(p) {
		n, end := c.replied.next(p[done:])
		s := c.target()
		if s != nil {
			if _, err := s.s.Write(p[done : done+n]); err != nil && !abandoned(err) {
				return done, err
			}
		}
		if done += n; end {
			c.countReply(s)
			if len(c.targets) > 0 {
				c.targets[0], c.targets = nil, c.targets[1:]
			}
		}
	}
	return done, nil
}

// target returns the stream for the frame that is being written, or nil if that is to be dropped.
func (c *quicServed) target() *Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.current
	if len(c.targets) > 0 && c.targets[0] != nil {
		s = c.targets[0]
	}
	if s == nil || s.closed {
		return nil
	}
	return s
}
