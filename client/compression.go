package client

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

// Compression is a codec for batches of messages; see [Options.Compression].
type Compression uint8

// Compression codecs.
const (
	NoCompression Compression = iota
	// Zstd produces smaller batches.
	Zstd
	// LZ4 takes less CPU time.
	LZ4
)

var compressionNames = []string{NoCompression: "none", Zstd: "zstd", LZ4: "lz4"}

// WithCompression compresses the batches that the client sends; see [Options.Compression].
func WithCompression(c Compression) Option { return func(o *Options) { o.Compression = c } }

// String returns "none", "zstd" or "lz4".
func (c Compression) String() string {
	if int(c) >= len(compressionNames) {
		return "compression(" + strconv.Itoa(int(c)) + ")"
	}
	return compressionNames[c]
}

// MarshalText returns the codec's name.
func (c Compression) MarshalText() ([]byte, error) {
	if err := new(Compression).UnmarshalText([]byte(c.String())); err != nil {
		return nil, err
	}
	return []byte(c.String()), nil
}

// UnmarshalText parses "none", "zstd" or "lz4", for flags and configuration files.
func (c *Compression) UnmarshalText(text []byte) error {
	i := slices.Index(compressionNames, units.Keyword(string(text)))
	if i < 0 {
		return fmt.Errorf("unknown compression %q: expected none, zstd or lz4", text)
	}
	*c = Compression(i)
	return nil
}

// compress returns the compressed form of a batch in a pooled buffer, or nil if it does not shrink.
func (c *Client) compress(plain wire.Batch) *buffer {
	codec := [...]compressed.Codec{Zstd: compressed.Zstd, LZ4: compressed.LZ4}[c.o.Compression]
	buf := c.buffers.get(len(plain))
	smaller, ok := compressed.Compress(buf.b[:0], plain, codec)
	if !ok {
		buf.release()
		return nil
	}
	buf.b = smaller
	return buf
}

// decompressPoll turns a poll reply with compressed batches into the reply that a client without compression gets. Like that one it
// is limited by Options.MaxReply. It releases the buffer of got, and the result has a pooled buffer if got had one.
func (c *Client) decompressPoll(got readReply) (readReply, error) {
	if got.buf != nil {
		defer got.buf.release()
	}
	size, err := checkCompressedPoll(got.payload)
	if err != nil {
		return readReply{}, fmt.Errorf("poll: reply: %w: %w", wire.ErrInvalidFormat, err)
	}
	if size > int64(c.o.MaxReply) {
		return readReply{}, fmt.Errorf("poll: the reply decompresses to %d bytes, more than the limit of %d: %w",
			size, c.o.MaxReply, wire.ErrInvalidCommand)
	}
	plain := readReply{position: got.position}
	if got.buf != nil {
		plain.buf = c.buffers.get(int(size) + compressed.DecodeSlack)
		plain.payload = plain.buf.b[:0]
	} else {
		plain.payload = make([]byte, 0, size+compressed.DecodeSlack)
	}
	if plain.payload, err = compressed.ExpandPoll(plain.payload, got.payload, int(size)); err != nil {
		return readReply{}, fmt.Errorf("poll: reply: %w: %w", wire.ErrInvalidFormat, err)
	}
	return plain, nil
}

// checkCompressedPoll verifies the checksums of a poll reply's compressed batches, and returns its size after decompression.
func checkCompressedPoll(reply []byte) (size int64, err error) {
	size = wire.PollReplyPrefix
	for rest := reply[wire.PollReplyPrefix:]; len(rest) > 0; {
		var batch wire.Batch
		if batch, rest, err = compressed.ParseBatch(rest); err == nil && compressed.Is(batch) {
			err = compressed.Check(batch)
		}
		if err != nil {
			return 0, err
		}
		size += compressed.PlainLength(batch)
	}
	return size, nil
}
