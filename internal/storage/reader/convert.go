package reader

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/storage/record"
)

var errNoConverter = errors.New("the reader cannot unpack Kafka batches")

// addConverted adds the messages of a packed or compressed record. If the cache has its plain batch, the record's body is not read.
func (rd *read) addConverted(h *record.Header, at location) (more bool, err error) {
	key := cacheKey{rd.view.Group, h.ChainAfter}
	plain := batch{data: rd.reader.cache.getDecoded(key)}
	switch {
	case plain.data == nil:
		if plain.data, err = rd.convert(h, at); err == nil {
			rd.reader.cache.putDecoded(key, plain.data)
		}
	case rd.query.WholeBatches || rd.query.Form == AsStored:
		err = rd.checkBudget(len(plain.data))
	}
	if err != nil {
		return false, err
	}
	if rd.query.Form == AsStored {
		return rd.addVerbatim(h, &plain, at.header(h)), nil
	}
	had := rd.Count
	more, err = rd.addMessages(h, &plain)
	if added := rd.Count - had; added > 0 && added < h.Count {
		// The slice is copied, so that a small reply does not keep a large batch in memory after its eviction.
		frames := &rd.chunks[len(rd.chunks)-1]
		to := rd.allocate(len(*frames))
		*frames = rd.arena[to : to+copy(rd.arena[to:], *frames)]
	}
	return more, err
}

// convert returns a record as a plain Iggy batch, or a sparse one as its runs, in new memory.
func (rd *read) convert(h *record.Header, at location) ([]byte, error) {
	if err := rd.checkBudget(max(int(h.Length), int(h.UnpackedLength))); err != nil {
		return nil, err
	}
	var stored batch
	if err := rd.load(&stored, h, at); err != nil {
		return nil, err
	}
	data := stored.data
	if _, encrypted := record.KeyOf(data); encrypted {
		// Not rd.decrypt, whose copy would stay with the result.
		buf := record.GetBuffer(len(data))
		defer buf.Free()
		data = buf.Bytes[:copy(buf.Bytes, data)]
		if err := rd.reader.keys.Decrypt(data); err != nil {
			return nil, err
		}
	}
	if h.Sparse {
		return decodeSparse(h, data)
	}
	if h.Compressed {
		plain, err := compressed.Decompress(nil, data, record.MaxSize)
		if err != nil {
			// Not wrapped: its status code would blame the consumer's request.
			return nil, fmt.Errorf("decompress the batch at offset %d: %s", h.Offset, err.Error())
		}
		return plain, nil
	}
	if rd.reader.cache == nil {
		return nil, errNoConverter
	}
	plain, err := rd.reader.cache.convert(data)
	if err != nil {
		return nil, fmt.Errorf("unpack the Kafka batch at offset %d: %w", h.Offset, err)
	}
	return plain, nil
}
