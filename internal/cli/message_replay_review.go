package cli

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/wire"
)

// replayCount counts the records of a replay, and those of them that lose their delivery time.
type replayCount struct{ records, released uint64 }

// review reads the dead letters once to count them. A failed count does not prevent the replay.
func (r *replayer) review(partitions []wire.Partition, ends []uint64) error {
	effects, err := r.countEffects(partitions, ends)
	if err != nil && r.inv.ctx.Err() != nil {
		return err
	}
	if err != nil {
		effects = []string{fmt.Sprintf("the replay may send records of %s again, and their number is unknown: %v", r.path(), err)}
	}
	flag := confirmFlag{Yes: r.Yes || r.DryRun}
	return flag.acceptEffects(r.inv, "Replay them?", effects...)
}

// countEffects omits the number of records in a dry run, which prints it as its result.
func (r *replayer) countEffects(partitions []wire.Partition, ends []uint64) (effects []string, _ error) {
	var n replayCount
	for i, p := range partitions {
		err := r.countPartition(p.ID, ends[i], &n)
		if err != nil {
			return nil, err
		}
	}
	if n.records > 0 && !r.DryRun {
		effects = append(effects, fmt.Sprintf("this sends %s of %s again", plural(n.records, "record"), r.path()))
	}
	if n.released > 0 {
		effects = append(effects, fmt.Sprintf("the replay removes the invalid or too distant deliver-at of %s, for delivery at once",
			plural(n.released, "record")))
	}
	return effects, nil
}

func (r *replayer) countPartition(partition uint32, end uint64, n *replayCount) error {
	req := r.firstPoll(partition)
	for {
		polled, err := r.conn.Poll(r.inv.ctx, req)
		if err != nil || polled.Count == 0 {
			return err
		}
		for m := range polled.Messages() {
			if m.Offset >= end || r.Count != nil && n.records == *r.Count {
				return nil
			}
			n.records++
			headers, err := m.Headers()
			if err == nil && deadletter.NeverDelivered(headers) {
				n.released++
			}
			req.Strategy = wire.FromOffset(m.Offset + 1)
		}
		polled.Release()
	}
}
