package kafka

import (
	"encoding/binary"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/gateway"
)

const (
	// lengthSize is the size of the length that precedes each request and response.
	lengthSize = 4
	// prefixSize is the size of a request's length and API key.
	prefixSize = lengthSize + 2
	// maxProduceEntries limits the topics, partitions and tagged fields of a Produce request together.
	maxProduceEntries = 1 << 16
	// entrySize estimates the memory for one of them, from decoding until the response.
	entrySize = 1 << 10
	// expansion estimates by how much a request of tiny entries grows when it is decoded and answered.
	expansion = 32
	// maxString is the size of the protocol's longest string. The length prefix of a flexible version could express more, and kmsg decodes
	// such a string, but refuses to encode it.
	maxString = math.MaxInt16
)

var be = binary.BigEndian

// header is the part of a request header that the gateway uses.
type header struct {
	version     int16
	correlation int32
	clientID    []byte // aliases the request
}

// decodeHeader splits a request into its header and its payload.
func decodeHeader(a *api, request []byte) (header, []byte, error) {
	s := scanner{data: request}
	s.skip(2) // the API key
	h := header{version: s.int16(), correlation: s.int32()}
	switch {
	case s.failed:
	case a.key == kmsg.ApiVersions && h.version > a.max:
		return h, nil, nil // the rest has an unknown format
	case h.version < a.min || h.version > a.max:
		return h, nil, refuse("%s version %d is not supported (supported: %d to %d)", a.key.Name(), h.version, a.min, a.max)
	}
	h.clientID = s.stringBytes()
	s.flexible = a.isFlexible(h.version)
	if s.skipTags(); s.failed {
		return h, nil, refuse("malformed %s request header", a.key.Name())
	}
	return h, s.data, nil
}

// decodedSize estimates the memory that a request needs until it is answered. kmsg allocates an entry for every few bytes of input, so
// the entries of a Produce request, the only one that may be large, are counted before it is decoded.
func (a *api) decodedSize(version int16, payload []byte) (int64, error) {
	switch {
	case a.public:
		return entrySize, nil // it is answered at once, and only the response waits
	case a.key != kmsg.Produce:
		return expansion * int64(len(payload)+1), nil
	}
	s := scanner{data: payload, flexible: a.isFlexible(version)}
	if version >= 3 {
		s.skipString() // the transactional id
	}
	s.skip(2 + 4) // acks and timeout
	for topics := s.length(); topics > 0 && s.countEntry(); topics-- {
		if version >= produceByIDSince {
			s.skip(16)
		} else {
			s.skipString()
		}
		for partitions := s.length(); partitions > 0 && s.countEntry(); partitions-- {
			s.skip(4)
			s.skip(s.length()) // the records
			s.skipTags()
		}
		s.skipTags()
	}
	if s.skipTags(); s.failed {
		return 0, refuse("Produce request is malformed or has more than %d topics and partitions", maxProduceEntries)
	}
	return int64(len(payload) + s.entries*entrySize), nil
}

// decodeRequest decodes a payload. Byte strings in the result alias it.
func decodeRequest(a *api, version int16, payload []byte) (kmsg.Request, error) {
	req := a.newRequest(version)
	if err := req.ReadFrom(payload); err != nil {
		return nil, refuse("malformed %s request: %v", a.key.Name(), err)
	}
	if hasLongString(req, len(payload)) {
		return nil, refuse("%s request has a string of more than %d bytes", a.key.Name(), maxString)
	}
	return req, checkEntries(req)
}

// hasLongString reports whether a request of a size has a string that no response could repeat. It lets kmsg visit the fields, by encoding
// them again. That would copy the records of a Produce request, whose strings decodedSize has checked.
func hasLongString(req kmsg.Request, size int) bool {
	if size <= maxString || !req.IsFlexible() || req.Key() == kmsg.Produce.Int16() {
		return false
	}
	buf := gateway.GetBuffer(size)
	defer buf.Release()
	return req.AppendTo(buf.B[:0]) == nil
}

// appendResponse encodes a response with its length and header into dst, which must be empty. It returns nil if a string
// exceeds maxString.
func appendResponse(dst []byte, correlation int32, resp kmsg.Response) []byte {
	dst = be.AppendUint32(be.AppendUint32(dst, 0), uint32(correlation))
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() { // a client must be able to read that one whatever its version
		dst = append(dst, 0) // no tagged fields
	}
	clearNewerTags(resp)
	dst = resp.AppendTo(dst)
	if dst == nil {
		return nil
	}
	be.PutUint32(dst, uint32(len(dst)-lengthSize))
	return dst
}

// scanner steps over the fields of a request. After a failure it returns zeros.
type scanner struct {
	data     []byte
	flexible bool
	entries  int
	failed   bool
}

func (s *scanner) fail() { s.data, s.failed = nil, true }

// skip steps over n bytes. A negative n is the length of a null.
func (s *scanner) skip(n int) {
	if n > len(s.data) {
		s.fail()
	} else if n > 0 {
		s.data = s.data[n:]
	}
}

func (s *scanner) int16() int16 {
	if len(s.data) < 2 {
		s.fail()
		return 0
	}
	v := be.Uint16(s.data)
	s.data = s.data[2:]
	return int16(v)
}

func (s *scanner) int32() int32 { return int32(s.int16())<<16 | int32(uint16(s.int16())) }

func (s *scanner) uvarint() int {
	v, n := binary.Uvarint(s.data)
	if n <= 0 || n > binary.MaxVarintLen32 || v >= 1<<31 {
		s.fail()
		return 0
	}
	s.data = s.data[n:]
	return int(v)
}

// length reads the length of an array or a byte string.
func (s *scanner) length() int {
	if s.flexible {
		return s.uvarint() - 1
	}
	return int(s.int32())
}

func (s *scanner) skipString() {
	if !s.flexible {
		s.skip(int(s.int16()))
		return
	}
	n := s.length()
	if n > maxString {
		s.fail()
	}
	s.skip(n)
}

// stringBytes reads a string that is not compact, without copying it.
func (s *scanner) stringBytes() []byte {
	n := max(0, int(s.int16()))
	rest := s.data
	if s.skip(n); s.failed {
		return nil
	}
	return rest[:n]
}

func (s *scanner) skipTags() {
	if !s.flexible {
		return
	}
	for tags := s.uvarint(); tags > 0 && s.countEntry(); tags-- {
		s.uvarint()
		s.skip(s.uvarint())
	}
}

// countEntry counts an element of an array, and reports whether to continue.
func (s *scanner) countEntry() bool {
	if s.entries++; s.entries > maxProduceEntries {
		s.fail()
	}
	return !s.failed
}
