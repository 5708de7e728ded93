package lookup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

func BlockedPartitions(ctx context.Context, inv *core.Invocation, stream, topic core.Ident) (*wire.BlockedPartitions, error) {
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	name := func(i core.Ident) string {
		if i.Typed == "" {
			return ""
		}
		return i.Name()
	}
	return conn.BlockedPartitions(ctx, name(stream), name(topic))
}

// WithoutID says why a transaction has no transactional id.
func WithoutID(p *wire.BlockedPartition) string {
	if p.Incomplete {
		return "coordinator unavailable"
	}
	return "another user's, or ending"
}

const (
	// notableAge spares users a warning for the short transactions of a healthy pipeline.
	notableAge = time.Second
	// mostBlockedWarnings limits the partitions that a warning names.
	mostBlockedWarnings = 3
	BlockedCheckTimeout = 5 * time.Second
)

// WarnOfBlocked explains why consumers do not read the messages after an open transaction's first. The check is advisory, so it
// ignores failures, such as that of a server without transactions. A nil filter selects all partitions.
func WarnOfBlocked(inv *core.Invocation, stream, topic core.Ident, filter func(*wire.TransactionPartition) bool) {
	if inv.Out.JSON || inv.Out.Quiet {
		return
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, BlockedCheckTimeout)
	defer cancel()
	blocked, err := BlockedPartitions(ctx, inv, stream, topic)
	if err != nil {
		return
	}
	notable := slices.DeleteFunc(blocked.Partitions, func(p wire.BlockedPartition) bool {
		return p.Age < uint64(notableAge.Microseconds()) || filter != nil && !filter(&p.TransactionPartition)
	})
	for _, p := range notable[:min(len(notable), mostBlockedWarnings)] {
		who := fmt.Sprintf("transaction %q", p.TransactionalID)
		if p.TransactionalID == "" {
			who = fmt.Sprintf("a transaction of producer %d (%s)", p.ProducerID, WithoutID(&p))
		}
		inv.Warn("%s, open for %s, blocks %s in %s/%s partition %d", who, render.Waited(p.Age), render.Plural(uint64(p.Blocked()), "offset"),
			p.Stream, p.Topic, p.PartitionID)
	}
	if len(notable) > 0 {
		inv.Warn(`run "whippet transaction blocked" to list all blocked partitions`)
	}
}
