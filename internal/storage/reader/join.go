package reader

import "github.com/whippetmq/whippet/internal/storage/record"

// maxJoined is the length up to which copying a record's batch costs less than keeping track of the record.
const maxJoined = 4 << 10

// joins reports whether the read copies small Kafka batches together. See Query.Join.
func (rd *read) joins() bool { return rd.query.Join && rd.query.Filter == nil }

// join copies the batch of a verified and unencrypted packed record to the result, and counts it as addVerbatim would. It declines a record
// that begins before the next offset or reaches a limit of the query, so the read always continues after it.
func (rd *read) join(packed []byte) bool {
	count, exempt := record.MessageCount(packed), rd.exemption(true)
	if record.BaseOffset(packed) != rd.next || rd.next+uint64(count) >= rd.view.End || count >= rd.countLeft ||
		len(packed) >= rd.bytesLeft+exempt || rd.checkBudget(len(packed)) != nil {
		return false
	}
	batch := packed[record.HeaderSize:]
	at := rd.allocate(len(batch))
	if n := len(rd.stored); at == 0 || n == 0 || rd.stored[n-1].Joined == 0 {
		rd.stored = append(rd.stored, Record{Batches: rd.arena[at:at]})
	}
	run := &rd.stored[len(rd.stored)-1]
	run.Batches, run.Joined = append(run.Batches, batch...), run.Joined+count // into the bytes that were just allocated
	if rd.Count == 0 {
		rd.First = rd.next
	}
	rd.next += uint64(count)
	rd.Last, rd.Count, rd.countLeft = rd.next-1, rd.Count+count, rd.countLeft-count
	rd.Bytes, rd.exempt, rd.bytesLeft = rd.Bytes+len(packed), rd.exempt+exempt, rd.bytesLeft+exempt-len(packed)
	return true
}
