package broker

import (
	"cmp"
	"encoding/base64"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// accessPageBytes ends a page of ACLs or quotas early, since each may have 3 KiB of names.
const accessPageBytes = 1 << 20

var errBadCursor = errors.New("the cursor is not from a previous page")

// accessList pages through sorted ACLs or quotas. A cursor is the key of a page's last entry, so entries that are added or deleted
// between two pages do not shift the others.
type accessList[T any] struct {
	names   func(T) [3]string
	compare func(a, b T) int
	encode  func(T) []byte
	decode  func([]byte) (T, error)
}

// page returns the entries of a page, the number on all pages, and the cursor of the next one.
func (l accessList[T]) page(entries iter.Seq[T], p wire.AccessPage) (page []T, total uint32, next string, _ error) {
	var last T
	reached := p.After == ""
	if !reached {
		key, err := base64.RawURLEncoding.DecodeString(p.After)
		if err == nil {
			last, err = l.decode(key)
		}
		if err != nil {
			return nil, 0, "", invalidAccessRequest(errBadCursor)
		}
	}
	search := strings.ToLower(p.Search)
	found := func(name string) bool { return strings.Contains(strings.ToLower(name), search) }
	limit, size := int(min(cmp.Or(p.Limit, wire.MaxAccessList), wire.MaxAccessList)), 0
	for e := range entries {
		names := l.names(e)
		if search != "" && !slices.ContainsFunc(names[:], found) {
			continue
		}
		total++
		switch reached = reached || l.compare(e, last) > 0; {
		case !reached || next != "":
		case len(page) == limit || size > accessPageBytes:
			next = base64.RawURLEncoding.EncodeToString(l.encode(page[len(page)-1]))
		default:
			page, size = append(page, e), size+len(names[0])+len(names[1])+len(names[2])
		}
	}
	return page, total, next, nil
}

func invalidAccessRequest(err error) error {
	return &wire.Refusal{Code: wire.ErrInvalidCommand, Reason: err.Error()}
}

// replyOrRefusal returns reply, after moving an error that has a reason into its field refusal. Any other error fails the request.
func replyOrRefusal(reply wire.Reply, refusal *wire.Refusal, err error) (wire.Reply, error) {
	if refused, ok := errors.AsType[*wire.Refusal](err); ok {
		*refusal = *refused
	} else if err != nil {
		return nil, err
	}
	refusal.Code = command.Coarse(refusal.Code)
	return reply, nil
}
