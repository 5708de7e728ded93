package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// ConsumerOffsetsTag is a private tagged field of a partition in ListOffsets, with which a mirror asks for the offsets of Iggy consumers.
// In the response it has the encoding of [AppendConsumerOffsets], or is empty if the response is full.
const ConsumerOffsetsTag = 0x5747

// ConsumerOffset is the position of an Iggy consumer or group in a partition. Nodes exchange it as JSON.
type ConsumerOffset struct {
	Kind    wire.ConsumerKind
	Key     uint32 // 0 for a group, which has another id in each cluster
	Name    string
	Members uint32 `json:",omitempty"`
	Stored  bool   // false for a group that has members and no offset
	Offset  uint64 // of the last consumed message, or wire.OffsetBeforeFirst
}

// AppendConsumerOffsets encodes count u32, and for each: kind u8, key u32, name (length u8), members u32, stored u8, offset u64.
func AppendConsumerOffsets(dst []byte, offsets []ConsumerOffset) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(offsets)))
	for _, o := range offsets {
		var stored byte
		if o.Stored {
			stored = 1
		}
		dst = binary.LittleEndian.AppendUint32(append(dst, byte(o.Kind)), o.Key)
		dst = binary.LittleEndian.AppendUint32(append(append(dst, byte(len(o.Name))), o.Name...), o.Members)
		dst = binary.LittleEndian.AppendUint64(append(dst, stored), o.Offset)
	}
	return dst
}

// DecodeConsumerOffsets ignores trailing bytes, in which a later release may add fields.
func DecodeConsumerOffsets(data []byte) (offsets []ConsumerOffset, _ error) {
	c := cursor.New(data, func(what string) error { return fmt.Errorf("invalid consumer offsets: %s", what) })
	for n := c.U32(); n > 0 && c.OK(); n-- {
		o := ConsumerOffset{wire.ConsumerKind(c.U8()), c.U32(), string(c.Take(int(c.U8()))), c.U32(), c.Flag(), c.U64()}
		if o.Kind < wire.ConsumerSingle || o.Kind > wire.ConsumerExternalGroup {
			c.Failf("consumer kind %d", o.Kind)
		}
		offsets = append(offsets, o)
	}
	if !c.OK() {
		return nil, c.Err()
	}
	return offsets, nil
}

// ConsumerOffsets returns the positions of all Iggy consumers, on the primary.
func (p *Partition) ConsumerOffsets(ctx context.Context, t *metadata.Topic) (offsets []ConsumerOffset, _ error) {
	if _, err := p.primaryStats(ctx, t); err != nil {
		return nil, err
	}
	add := func(o ConsumerOffset, key uint32) {
		if o.Offset, o.Stored = p.machine.StoredOffset(o.Kind, key); o.Stored || o.Members > 0 {
			offsets = append(offsets, o)
		}
	}
	for _, g := range t.Groups() {
		add(ConsumerOffset{Kind: wire.ConsumerGroup, Name: g.Name, Members: uint32(g.MemberCount())}, g.ID)
	}
	for _, kind := range []wire.ConsumerKind{wire.ConsumerSingle, wire.ConsumerExternalGroup} {
		for _, key := range p.machine.Consumers(kind) {
			add(ConsumerOffset{Kind: kind, Key: key, Name: p.machine.ConsumerName(kind, key)}, key)
		}
	}
	return offsets, nil
}

// LocalOffsetsBehind returns those offsets from the source of a mirror that are ahead of the local ones, and that CopyOffsets skips.
func (p *Partition) LocalOffsetsBehind(t *metadata.Topic, offsets []ConsumerOffset) (behind []ConsumerOffset) {
	for _, o := range offsets {
		key, hasMembers := o.Key, false
		if o.Kind == wire.ConsumerGroup {
			g := t.Group(wire.Name(o.Name))
			if g == nil {
				continue
			}
			key, hasMembers = g.ID, g.MemberCount() > 0
		}
		local, exists := p.machine.StoredOffset(o.Kind, key)
		if (!exists || local+1 < o.Offset+1) && (hasMembers || !p.machine.CopyChanges(o.Kind, key, o.Offset)) { // OffsetBeforeFirst precedes 0
			behind = append(behind, o)
		}
	}
	return behind
}

// CopyOffsets stores offsets from the source of a mirror on the primary, and waits for their commit. It skips groups that are unknown or
// have members, and never replaces a local commit. With keep, it replaces no earlier copy either.
func (p *Partition) CopyOffsets(ctx context.Context, t *metadata.Topic, offsets []ConsumerOffset, keep bool) (failure error) {
	if _, err := p.primaryStats(ctx, t); err != nil {
		return err
	}
	outcomes, submitted := make(chan error, len(offsets)), 0
	done := func(w *partition.OffsetWrite) { outcomes <- w.Err }
	for _, o := range offsets {
		if o.Kind == wire.ConsumerGroup {
			g := t.Group(wire.Name(o.Name))
			if g == nil || g.MemberCount() > 0 {
				continue
			}
			o.Key = g.ID
		}
		if _, exists := p.machine.StoredOffset(o.Kind, o.Key); exists && keep || !p.machine.CopyChanges(o.Kind, o.Key, o.Offset) {
			continue
		}
		w := &partition.OffsetWrite{Op: partition.CopyOffset, Kind: o.Kind, Key: o.Key, Name: o.Name, Offset: o.Offset, Done: done}
		if code := p.submit(ctx, w, Submit{}); code != 0 {
			return code
		}
		submitted++
	}
	for range submitted {
		select {
		case err := <-outcomes:
			failure = cmp.Or(failure, err)
		case <-ctx.Done():
			return wire.ErrTransientNotCommitted
		}
	}
	if failure != nil {
		return p.StatusOf(failure)
	}
	return nil
}
