package v012

import (
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/protocol/paging"
	"github.com/whippetmq/whippet/wire"
)

// Paged reports whether a command ends with a page block in a protocol version, and is answered with a page.
func Paged(version wire.Version, code wire.Code) bool {
	switch code {
	case wire.CodeGetStreams, wire.CodeGetTopics, wire.CodeGetConsumerGroups, wire.CodeGetUsers, CodeGetPartitions:
		return version >= Version3
	}
	return false
}

// DecodePageRequest decodes the body of a command that is [Paged].
func DecodePageRequest(code wire.Code, body []byte) (*paging.Request, error) {
	r := newReader(body)
	var list wire.Request
	switch code {
	case wire.CodeGetStreams:
		list = &wire.GetStreams{}
	case wire.CodeGetUsers:
		list = &wire.GetUsers{}
	case wire.CodeGetTopics:
		list = &wire.GetTopics{Stream: r.identifier()}
	case wire.CodeGetConsumerGroups:
		list = &wire.GetConsumerGroups{Stream: r.identifier(), Topic: r.identifier()}
	case CodeGetPartitions:
		list = &wire.GetTopic{Stream: r.identifier(), Topic: r.identifier()}
	default:
		return nil, invalid("the command has no pages")
	}
	q := paging.Query{Order: paging.Order(r.U8()), Descending: r.Flag(), Limit: r.U32(), After: readCursor(&r.Cursor)}
	q.Name = string(r.Take(int(r.U8())))
	r.require(utf8.ValidString(q.Name), "the name filter is not UTF-8")
	r.End()
	if !r.OK() {
		return nil, r.Err()
	}
	request, err := paging.NewRequest(list, q)
	if err != nil {
		return nil, invalid(err.Error())
	}
	return request, nil
}

// AppendPageBlock encodes the end of a client's request.
func AppendPageBlock(dst []byte, q paging.Query) []byte {
	var descending byte
	if q.Descending {
		descending = 1
	}
	dst = le.AppendUint32(append(dst, byte(q.Order), descending), q.Limit)
	return appendName(appendCursor(dst, q.After), q.Name)
}

// AppendPageHeader encodes the start of a page, which count entries follow.
func AppendPageHeader(dst []byte, next paging.Cursor, count int) []byte {
	return le.AppendUint32(appendCursor(dst, next), uint32(count))
}

// ReadPageHeader is the client's side of [AppendPageHeader].
func ReadPageHeader(c *cursor.Cursor) (next paging.Cursor, count uint32) {
	return readCursor(c), c.U32()
}

func appendCursor(dst []byte, c paging.Cursor) []byte {
	b := c.Bytes()
	return append(append(dst, byte(len(b))), b...)
}

func readCursor(c *cursor.Cursor) paging.Cursor {
	position, err := paging.DecodeCursor(c.Take(int(c.U8())))
	c.Require(err == nil, "the page cursor is malformed")
	return position
}
