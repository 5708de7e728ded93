package accessadmin

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/audit"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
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

// auditList is [broker.Access.Audit] for ACLs or quotas.
func auditList[T fmt.Stringer](a *broker.Access, outcome error, index uint64, operation, key string, items []T) {
	for _, texts := range audit.SplitLines(items) {
		a.Audit(outcome, index, operation, metadata.ClusterResource(), key, texts)
	}
}

// loggedItems is how many ACLs or quotas of one change the node's log shows. The audit log has all.
const loggedItems = 10

// logList logs a change of ACLs or quotas.
func logList[T fmt.Stringer](a *broker.Access, index uint64, name, key string, items []T) {
	var texts []string
	for _, item := range items[:min(len(items), loggedItems)] {
		texts = append(texts, item.String())
	}
	a.LogChange(name, "index", index, "count", len(items), key, texts)
}
