package tier

import (
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"io"
	"io/fs"
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/objstore"
)

const (
	requestPut = iota
	requestGet
	requestList
	requestDelete
)

const (
	resultOK = iota
	resultMissing
	resultCanceled
	resultError
)

var (
	requestLabels = [...]string{requestPut: "put", requestGet: "get", requestList: "list", requestDelete: "delete"}
	resultLabels  = [...]string{resultOK: "ok", resultMissing: "missing", resultCanceled: "canceled", resultError: "error"}
)

// RequestStats counts the requests with one operation and result. A get or a listing is timed up to its first response.
type RequestStats struct {
	Operation string // put, get, list or delete
	Result    string // ok, missing, canceled or error
	metrics.Durations
}

// Requests returns the node's requests since its start. It omits the results "missing" and "canceled" until they occur.
func (b *Bucket) Requests() (stats []RequestStats) {
	for request, operation := range requestLabels {
		for result, label := range resultLabels {
			if d := b.store.durations[request][result].Read(); d.Count > 0 || result == resultOK || result == resultError {
				stats = append(stats, RequestStats{operation, label, d})
			}
		}
	}
	return stats
}

// meteredStore times the requests to a store.
type meteredStore struct {
	objstore.Store

	durations [len(requestLabels)][len(resultLabels)]metrics.Histogram
}

func (s *meteredStore) observe(request int, took time.Duration, err error) {
	result := resultError
	switch {
	case err == nil:
		result = resultOK
	case errors.Is(err, fs.ErrNotExist):
		result = resultMissing
	case errors.Is(err, context.Canceled):
		result = resultCanceled
	}
	s.durations[request][result].Observe(0, took)
}

func (s *meteredStore) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	start := time.Now()
	err := s.Store.Put(ctx, name, content, size, sum)
	s.observe(requestPut, time.Since(start), err)
	return err
}

func (s *meteredStore) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	start := time.Now()
	body, err := s.Store.Open(ctx, name, offset, length)
	s.observe(requestGet, time.Since(start), err)
	return body, err
}

func (s *meteredStore) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		start := time.Now()
		var took time.Duration
		var failure error
		for object, err := range s.Store.List(ctx, prefix) {
			if took, failure = cmp.Or(took, time.Since(start)), err; !yield(object, err) {
				break
			}
		}
		s.observe(requestList, cmp.Or(took, time.Since(start)), failure)
	}
}

func (s *meteredStore) Delete(ctx context.Context, names []string) error {
	start := time.Now()
	err := s.Store.Delete(ctx, names)
	s.observe(requestDelete, time.Since(start), err)
	return err
}
