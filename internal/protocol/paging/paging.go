// Package paging selects the pages of Iggy's lists, for the binary protocol and for HTTP. It has no state and does no I/O.
//
// A walk over the pages of a list is not a snapshot. It returns each entry that exists throughout exactly once, and may or may not
// return one that is created or deleted meanwhile.
package paging

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// The number of entries in a page.
const (
	DefaultLimit = 100
	MaxLimit     = 1000
)

// Order is the sort key of a list.
type Order uint8

// The values are those of the binary protocol.
const (
	ByID Order = iota
	// ByCreation sorts by creation time, and then by id. It differs from ByID because ids are reused.
	ByCreation
)

// Query selects a page. The zero value selects the whole list, in the order of its ids.
type Query struct {
	Order      Order
	Descending bool
	Limit      uint32 // 0 = unlimited, which no client may ask for
	After      Cursor
	Name       string // a case-sensitive substring of the names to return
}

// Request asks for one page of the reply to GetStreams, GetTopics, GetConsumerGroups or GetUsers, or of the partitions in the reply to
// GetTopic. It has the code of the request that it embeds, and so its row of the command table.
type Request struct {
	wire.Request
	Query Query
}

// Reply answers a [Request]. It embeds the usual reply, with only the entries of the page.
type Reply struct {
	wire.Reply
	Next Cursor // the zero value on the last page
}

// NewRequest validates a client's query for a list.
func NewRequest(list wire.Request, q Query) (*Request, error) {
	if q.Order > ByCreation {
		return nil, fmt.Errorf("order %d is unknown", q.Order)
	}
	code := list.Code()
	if code == wire.CodeGetTopic || code == wire.CodeGetConsumerGroups { // their ids follow their creation
		q.Order = ByID
	}
	switch {
	case q.Limit < 1 || q.Limit > MaxLimit:
		return nil, fmt.Errorf("limit must be between 1 and %d, got %d", MaxLimit, q.Limit)
	case !q.After.IsZero() && q.After.order != q.Order:
		return nil, errors.New("the cursor belongs to another order: repeat the query that returned it")
	case q.Name != "" && code == wire.CodeGetTopic:
		return nil, errors.New("partitions have no name to filter by")
	}
	return &Request{Request: list, Query: q}, nil
}
