package replica

import (
	"context"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// ReadLog reads the messages of a log below end, as a consumer of its partition does.
func ReadLog(log *segment.Log, out *reader.Result, from uint64, count uint32, maxBytes int, end uint64) error {
	var v reader.View
	if err := log.View(&v, from, count, maxBytes); err != nil {
		return err
	}
	defer v.Release()
	v.End = min(v.End, end)
	return reader.New(nil, nil).Read(context.Background(), &v, reader.Query{From: from, MaxCount: count, MaxBytes: maxBytes}, out)
}
