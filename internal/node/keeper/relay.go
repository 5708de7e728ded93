package keeper

import (
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// A relayed request is JSON. Its reply is data or the text of an error, followed by one byte: the position of the result in relayResults.
// The relaying node fetches the content of an upload in chunks, so neither node holds a whole object.

const (
	downloadChunk = 2 << 20
	uploadChunk   = 256 << 10 // small, because tiered.upload_rate delays the reply
	// A node serves at most so many relayed requests at a time. Further ones wait.
	maxRelayedGets = 8
	maxRelayedPuts = 16
	// relayStall ends a relayed upload that makes no progress. The uploader has usually given up by then.
	relayStall = 5 * time.Minute
	// maxRelayTime limits one that does.
	maxRelayTime = time.Hour
)

var (
	errRelayFailed = errors.New("the relayed request failed")
	errUploadEnded = errors.New("the upload has ended")
	relayResults   = []error{nil, fs.ErrNotExist, io.ErrUnexpectedEOF, objstore.ErrArchived, errRelayFailed}
)

type relayRequest struct {
	Name      tier.Name
	Pos, Size int64

	// Of an upload:
	Node, Upload uint64
	Sum          [md5.Size]byte
}

type relayCall = route.NodeCall[relayRequest, []byte]

var (
	relayGetCall  = &relayCall{Code: cluster.CodeRelayGet, Effect: command.Read, Reply: (*route.Coder).Bytes}
	relayPutCall  = &relayCall{Code: cluster.CodeRelayPut, Reply: (*route.Coder).Bytes, Limit: maxRelayTime}
	relayBodyCall = &relayCall{Code: cluster.CodeRelayBody, Effect: command.Read, Reply: (*route.Coder).Bytes}
)

// relay is both ends of the requests that a node without access to the store makes through another.
type relay struct {
	k          *Keeper
	gets, puts *semaphore.Weighted
	uploads    sync.Map // the io.ReaderAt of each of this node's relayed uploads, by id
}

func newRelay(k *Keeper) *relay {
	r := &relay{k: k, gets: semaphore.NewWeighted(maxRelayedGets), puts: semaphore.NewWeighted(maxRelayedPuts)}
	r.handle(relayGetCall, r.serveGet)
	r.handle(relayPutCall, r.servePut)
	r.handle(relayBodyCall, r.serveBody)
	return r
}

func (r *relay) handle(c *relayCall, serve func(context.Context, relayRequest) ([]byte, error)) {
	c.Handle(r.k.cfg.Router, func(ctx context.Context, q relayRequest) ([]byte, error) {
		if q.Pos < 0 || q.Size <= 0 || c != relayPutCall && q.Size > downloadChunk {
			return nil, wire.ErrInvalidCommand
		}
		if r.k.bucket == nil {
			return nil, wire.ErrObjectStore
		}
		data, err := serve(ctx, q)
		if err != nil {
			data, err = []byte(err.Error()), errors.Join(err, errRelayFailed)
		}
		return append(data, byte(slices.IndexFunc(relayResults, func(kind error) bool { return errors.Is(err, kind) }))), nil
	})
}

func (r *relay) call(ctx context.Context, node uint64, c *relayCall, q relayRequest, limit time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	reply, err := c.Call(ctx, r.k.cfg.Router, node, q)
	switch last := len(reply) - 1; {
	case err != nil && ctx.Err() != nil:
		err = ctx.Err()
	case err != nil:
		err = errors.New(err.Error()) // the status of the call must not become that of a client's read
	case last < 0 || int(reply[last]) >= len(relayResults):
		err = errRelayFailed
	case reply[last] != 0:
		err = fmt.Errorf("%w: %s", relayResults[reply[last]], reply[:last])
	default:
		return reply[:last], nil
	}
	return nil, fmt.Errorf("through node %q: %w", r.k.cfg.Peers.Name(node), err)
}

func (r *relay) serveGet(ctx context.Context, q relayRequest) ([]byte, error) {
	if err := r.gets.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer r.gets.Release(1)
	body, err := r.k.bucket.Direct().Open(ctx, q.Name, q.Pos, q.Size)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return readChunk(body, q.Size)
}

func (r *relay) servePut(ctx context.Context, q relayRequest) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(relayStall, cancel)
	defer stalled.Stop()
	if err := r.puts.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer r.puts.Release(1)
	content := &chunkReader{end: q.Size, size: uploadChunk, fetch: func(pos, size int64) ([]byte, error) {
		stalled.Reset(relayStall)
		return r.call(ctx, q.Node, relayBodyCall, relayRequest{Upload: q.Upload, Pos: pos, Size: size}, relayStall)
	}}
	return nil, r.k.bucket.Direct().Put(ctx, q.Name, content, q.Size, q.Sum)
}

func (r *relay) serveBody(_ context.Context, q relayRequest) ([]byte, error) {
	content, ok := r.uploads.Load(q.Upload)
	if !ok {
		return nil, errUploadEnded
	}
	return readChunk(io.NewSectionReader(content.(io.ReaderAt), q.Pos, q.Size), q.Size)
}

func readChunk(from io.Reader, size int64) ([]byte, error) {
	data := make([]byte, size, size+1) // the result follows it
	_, err := io.ReadFull(from, data)
	return data, err
}

// relayClient is the tier.Route through one node.
type relayClient struct {
	*relay

	node uint64
}

func (c relayClient) Put(ctx context.Context, name tier.Name, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	q := relayRequest{Name: name, Size: size, Node: c.k.cfg.Peers.Self(), Upload: randomID(), Sum: sum}
	c.uploads.Store(q.Upload, content)
	defer c.uploads.Delete(q.Upload)
	_, err := c.call(ctx, c.node, relayPutCall, q, maxRelayTime)
	return err
}

func (c relayClient) Open(ctx context.Context, name tier.Name, offset, length int64) (io.ReadCloser, error) {
	content := &chunkReader{end: offset + length, size: downloadChunk, fetch: func(pos, size int64) ([]byte, error) {
		return c.call(ctx, c.node, relayGetCall, relayRequest{Name: name, Pos: pos, Size: size}, requestTimeout)
	}}
	if _, err := content.ReadAt(make([]byte, 1), offset); err != nil {
		return nil, err
	}
	return io.NopCloser(io.NewSectionReader(content, offset, length)), nil
}

// chunkReader is an io.ReaderAt that fetches its bytes in chunks of a size, and keeps the last one.
type chunkReader struct {
	end, size int64
	fetch     func(pos, size int64) ([]byte, error)
	last      atomic.Pointer[chunk]
}

type chunk struct {
	pos  int64
	data []byte
}

func (r *chunkReader) ReadAt(p []byte, pos int64) (n int, _ error) {
	for at := pos; n < len(p); at = pos + int64(n) {
		if at >= r.end {
			return n, io.EOF
		}
		c := r.last.Load()
		if c == nil || at < c.pos || at >= c.pos+int64(len(c.data)) {
			data, err := r.fetch(at, min(r.size, r.end-at))
			if len(data) == 0 {
				return n, cmp.Or(err, errRelayFailed)
			}
			c = &chunk{at, data}
			r.last.Store(c)
		}
		n += copy(p[n:], c.data[at-c.pos:])
	}
	return n, nil
}
