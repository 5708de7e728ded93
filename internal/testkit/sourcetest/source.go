// Package sourcetest is a scripted Kafka cluster that tests use as the source of a mirror. It answers the requests of a mirror and of an
// idempotent producer as Kafka does, and has methods for all else that happens to a cluster. It works in virtual time, and all methods may
// be called from any goroutine.
package sourcetest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const maxRequest = 100 << 20

// Source is a cluster whose brokers share one state. Broker 0 coordinates all groups.
type Source struct {
	listeners []net.Listener // by broker id
	stop      context.CancelFunc
	running   sync.WaitGroup

	mu        sync.Mutex
	changed   chan struct{} // closed and replaced at each change
	clusterID string
	release   *kversion.Versions // nil = the newest
	hung      bool
	intercept func(kmsg.Request) kmsg.Response
	lastID    int64 // of a topic or producer
	topics    map[string]*topic
	groups    map[string]*group
	acls      []ACL
}

// Start serves one broker on each listener, which it advertises and owns. The source must be closed.
func Start(listeners ...net.Listener) *Source {
	ctx, stop := context.WithCancel(context.Background())
	s := &Source{
		listeners: listeners, stop: stop, changed: make(chan struct{}), clusterID: "scripted-source",
		topics: map[string]*topic{}, groups: map[string]*group{},
	}
	for broker, l := range listeners {
		s.running.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				s.running.Go(func() { s.serve(ctx, int32(broker), conn) })
			}
		})
	}
	return s
}

// Close closes the listeners and connections, and waits for their goroutines. The state stays readable.
func (s *Source) Close() {
	s.stop()
	for _, l := range s.listeners {
		_ = l.Close()
	}
	s.running.Wait()
}

// Hang delays all requests and responses, or ends that. Connections stay open.
func (s *Source) Hang(on bool) { s.change(func() { s.hung = on }) }

// SetClusterID makes the source look like another cluster.
func (s *Source) SetClusterID(id string) { s.change(func() { s.clusterID = id }) }

// SetRelease limits the versions that new connections are offered, for example to kversion.V2_4_0, which has no topic ids.
func (s *Source) SetRelease(v *kversion.Versions) { s.change(func() { s.release = v }) }

// Intercept shows each request to f before it is served; nil ends that. f may block and may change the source. If it returns a response,
// that is sent instead.
func (s *Source) Intercept(f func(kmsg.Request) kmsg.Response) { s.change(func() { s.intercept = f }) }

// change runs f with s.mu held, and wakes the requests that wait.
func (s *Source) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.wake()
}

func (s *Source) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// await evaluates done with s.mu held after each change, until it is true or ctx ends.
func (s *Source) await(ctx context.Context, done func() bool) {
	for ctx.Err() == nil {
		s.mu.Lock()
		finished, changed := done(), s.changed
		s.mu.Unlock()
		if finished {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// serve answers one request at a time, and closes the connection after one that it cannot decode.
func (s *Source) serve(ctx context.Context, broker int32, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for {
		req, correlation := readRequest(conn)
		if req == nil {
			return
		}
		resp := s.respond(ctx, broker, req)
		if resp == nil {
			return
		}
		if produce, ok := req.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
			continue
		}
		frame := kbin.AppendInt32(make([]byte, 4), correlation)
		if resp.SetVersion(req.GetVersion()); resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
			frame = append(frame, 0) // no tagged fields
		}
		frame = resp.AppendTo(frame)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func (s *Source) respond(ctx context.Context, broker int32, req kmsg.Request) kmsg.Response {
	var intercept func(kmsg.Request) kmsg.Response
	awake := func() bool {
		intercept = s.intercept
		return !s.hung
	}
	s.await(ctx, awake)
	defer s.await(ctx, awake)
	if intercept != nil {
		if resp := intercept(req); resp != nil {
			return resp
		}
	}
	if fetch, ok := req.(*kmsg.FetchRequest); ok {
		s.awaitFetchable(ctx, broker, fetch)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dispatch(broker, req)
}

func readRequest(conn net.Conn) (req kmsg.Request, correlation int32) {
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil || size > maxRequest {
		return nil, 0
	}
	r := kbin.Reader{Src: make([]byte, size)}
	if _, err := io.ReadFull(conn, r.Src); err != nil {
		return nil, 0
	}
	if req = kmsg.RequestForKey(r.Int16()); req == nil {
		return nil, 0
	}
	req.SetVersion(r.Int16())
	correlation, _ = r.Int32(), r.NullableString()
	if req.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if !r.Ok() || req.ReadFrom(r.Src) != nil {
		return nil, 0
	}
	return req, correlation
}
