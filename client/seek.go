package client

// Seek sets the offset of the next message that is delivered from a partition, in the running iteration or the next one. If the loop is
// processing a message of that partition, that message is not committed. To repeat it after a pause, use [Consumer.Retry].
//
// The committed offset follows as messages are processed. In a group it moves backwards only if the group has not rebalanced since the
// message was delivered, as with [Consumer.Commit].
func (k *Consumer) Seek(partition uint32, offset uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := k.current
	if p == nil || p != k.leaving[partition] { // otherwise the partition is being revoked, and its next owner must get the message
		p = k.position(partition)
	}
	if offset != p.next {
		p.attempts = 0
	}
	p.dirty = p.dirty && p.handled < offset && !p.unsure && k.cfg.commit.kind != commitManually
	p.next, p.known, p.sought, p.unsure, p.last = offset, true, true, false, lastRead{}
	p.life++
	p.soughtIn = p.life
	k.beginRun(p)
}
