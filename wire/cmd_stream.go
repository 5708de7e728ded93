package wire

// GetStream requests a stream (200). Reply: StreamDetails, or an empty payload.
type GetStream struct {
	Stream Identifier
}

// Code is CodeGetStream.
func (*GetStream) Code() Code { return CodeGetStream }

// Append encodes the body.
func (q *GetStream) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *GetStream) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *GetStream) layout(c *coder) *coder { return c.ident(&q.Stream, "stream id") }

// GetStreams requests all streams (201). Reply: Streams.
type GetStreams struct{}

// Code is CodeGetStreams.
func (*GetStreams) Code() Code { return CodeGetStreams }

// Append encodes the body.
func (*GetStreams) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetStreams) Decode([]byte) error { return nil }

// DeleteStream deletes a stream and its contents (203). Reply: Empty.
type DeleteStream struct {
	Stream Identifier
}

// Code is CodeDeleteStream.
func (*DeleteStream) Code() Code { return CodeDeleteStream }

// Append encodes the body.
func (c *DeleteStream) Append(dst []byte) []byte { return (*GetStream)(c).Append(dst) }

// Decode reads the body.
func (c *DeleteStream) Decode(src []byte) error { return (*GetStream)(c).Decode(src) }

// PurgeStream empties every topic of a stream (205). Reply: Empty.
type PurgeStream struct {
	Stream Identifier
}

// Code is CodePurgeStream.
func (*PurgeStream) Code() Code { return CodePurgeStream }

// Append encodes the body.
func (c *PurgeStream) Append(dst []byte) []byte { return (*GetStream)(c).Append(dst) }

// Decode reads the body.
func (c *PurgeStream) Decode(src []byte) error { return (*GetStream)(c).Decode(src) }

// CreateStream creates a stream (202). Reply: StreamDetails without topics.
type CreateStream struct {
	Name    string
	Options Options
}

// Code is CodeCreateStream.
func (*CreateStream) Code() Code { return CodeCreateStream }

// Append encodes the body.
func (q *CreateStream) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *CreateStream) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CreateStream) layout(c *coder) *coder {
	return c.name(&q.Name, "stream name").optionsRest(&q.Options)
}

// UpdateStream renames a stream (204). Reply: Empty.
type UpdateStream struct {
	Stream  Identifier
	Name    string
	Options Options
}

// Code is CodeUpdateStream.
func (*UpdateStream) Code() Code { return CodeUpdateStream }

// Append encodes the body.
func (q *UpdateStream) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *UpdateStream) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *UpdateStream) layout(c *coder) *coder {
	return c.ident(&q.Stream, "stream id").name(&q.Name, "stream name").optionsRest(&q.Options)
}

// Stream is a stream entry.
type Stream struct {
	ID            uint32
	CreatedAt     uint64 // microseconds
	TopicsCount   uint32
	SizeBytes     uint64
	MessagesCount uint64
	Name          string
	Options       Options
}

// Append encodes the entry.
func (s *Stream) Append(dst []byte) []byte { return s.layout(encoder(dst)).out }

func (s *Stream) layout(c *coder) *coder {
	c.u32(&s.ID).u64(&s.CreatedAt).u32(&s.TopicsCount).u64(&s.SizeBytes, &s.MessagesCount)
	return c.name(&s.Name, "stream name").options32(&s.Options)
}

// StreamDetails is the reply to GetStream and CreateStream. Encoding writes the number of Topics as TopicsCount.
type StreamDetails struct {
	Stream
	Topics []Topic
}

// Append encodes the payload.
func (s *StreamDetails) Append(dst []byte) []byte { return s.layout(encoder(dst)).out }

// Decode reads the payload.
func (s *StreamDetails) Decode(src []byte) error { return s.layout(decoder(s, src)).err() }

func (s *StreamDetails) layout(c *coder) *coder {
	head := s.Stream
	head.TopicsCount = uint32(len(s.Topics))
	head.layout(c)
	return c.set(&s.Stream, head).topics(&s.Topics, head.TopicsCount)
}

// Streams is the reply to GetStreams.
type Streams struct {
	Streams []Stream
}

// Append encodes the payload.
func (s *Streams) Append(dst []byte) []byte { return s.layout(encoder(dst)).out }

// Decode reads the payload.
func (s *Streams) Decode(src []byte) error { return s.layout(decoder(s, src)).err() }

func (s *Streams) layout(c *coder) *coder {
	return c.untilEnd(&s.Streams, func(e *Stream) { e.layout(c) })
}
