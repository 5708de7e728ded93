package partition

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// The encodings of tiered storage:
//
//	object:     [base:8][next:8][first time:8][last time:8][highest timestamp:8][sum:8][size:4][data bytes:4][footer bytes:4][flags:4]
//	record:     [operation:1][generation:8][epoch:4], then for an upload an object and [key id:8] up to the end, for an offload
//	            [local start:8], for a reset nothing, for an import a run (see AppendRun), for a give-up an object
//	checkpoint: [format:4 = 10][0:4][epoch:4][local start:8][objects:4] objects [keys:4] then per key [id:8][next:8], and then a
//	            checkpoint of a lower format
const (
	checkpointTiered = 10
	objectLen        = 64
)

func appendObject(dst []byte, o tier.Object) []byte {
	for _, field := range [...]uint64{o.Base, o.Next, o.FirstTime, o.LastTime, uint64(o.MaxTimestamp), o.Sum} {
		dst = le.AppendUint64(dst, field)
	}
	for _, field := range [...]uint32{o.Size, o.DataBytes, o.FooterBytes, o.Flags} {
		dst = le.AppendUint32(dst, field)
	}
	return dst
}

func readObject(c *cursor.Cursor) tier.Object {
	o := tier.Object{
		Base: c.U64(), Next: c.U64(), FirstTime: c.U64(), LastTime: c.U64(), MaxTimestamp: int64(c.U64()), Sum: c.U64(),
		Size: c.U32(), DataBytes: c.U32(), FooterBytes: c.U32(), Flags: c.U32(),
	}
	if o.Next <= o.Base || o.FooterBytes > o.Size {
		c.Failf("object from offset %d to %d with a footer of %d in %d bytes", o.Base, o.Next, o.FooterBytes, o.Size)
	}
	return o
}

func readKeyID(c *cursor.Cursor) (id record.KeyID) {
	copy(id[:], c.Take(len(id)))
	return id
}

func manifestCursor(b []byte) cursor.Cursor {
	return cursor.New(b, func(what string) error { return corrupt("manifest: %s", what) })
}

func appendTierChange(dst []byte, c *TierChange) []byte {
	dst = le.AppendUint32(le.AppendUint64(append(dst, byte(c.Op)), c.Generation), c.Epoch)
	switch c.Op {
	case TierUpload, TierGiveUp:
		dst = appendObject(dst, c.Object)
		for _, id := range c.Keys {
			dst = append(dst, id[:]...)
		}
	case TierOffload:
		dst = le.AppendUint64(dst, c.LocalStart)
	case TierImport:
		dst = AppendRun(dst, c.Run)
	case TierReset:
	}
	return dst
}

func decodeTierChange(body []byte) (*TierChange, error) {
	r := manifestCursor(body)
	c := &TierChange{Op: TierOp(r.U8()), Generation: r.U64(), Epoch: r.U32()}
	switch c.Op {
	case TierUpload, TierGiveUp:
		for c.Object = readObject(&r); r.OK() && len(r.Rest()) > 0; {
			c.Keys = append(c.Keys, readKeyID(&r))
		}
	case TierOffload:
		c.LocalStart = r.U64()
	case TierImport:
		c.Run = readRun(&r)
	case TierReset:
	default:
		r.Fail(fmt.Errorf("tier operation %d: %w", c.Op, replica.ErrUnknownEntry))
	}
	r.End()
	return c, r.Err()
}

func appendManifest(dst []byte, m *Manifest) []byte {
	dst = le.AppendUint64(le.AppendUint32(le.AppendUint64(dst, checkpointTiered), m.Epoch), m.LocalStart)
	dst = slices.Grow(le.AppendUint32(dst, uint32(len(m.Objects))), len(m.Objects)*objectLen)
	for _, o := range m.Objects {
		dst = appendObject(dst, o)
	}
	dst = le.AppendUint32(dst, uint32(len(m.Keys)))
	for _, k := range m.Keys {
		dst = le.AppendUint64(append(dst, k.ID[:]...), k.Next)
	}
	return dst
}

// decodeTiered reads a checkpoint of format checkpointTiered.
func decodeTiered(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	r := manifestCursor(b[8:])
	m := &Manifest{Epoch: r.U32(), LocalStart: r.U64()}
	for n := r.U32(); n > 0 && r.OK(); n-- {
		o := readObject(&r)
		if len(m.Objects) > 0 && o.Base != m.End() || o.Base < m.LocalStart && m.LocalStart < o.Next {
			r.Failf("object from offset %d to %d after %d, local start %d", o.Base, o.Next, m.End(), m.LocalStart)
		}
		m.Objects = append(m.Objects, o)
		m.count(o, 1)
	}
	for n := r.U32(); n > 0 && r.OK(); n-- {
		m.Keys = append(m.Keys, tier.KeyUse{ID: readKeyID(&r), Next: r.U64()})
	}
	if !r.OK() {
		return state{}, nil, r.Err()
	}
	s, offsets, err := decodeUntiered(r.Rest(), dedup)
	if err != nil {
		return state{}, nil, err
	}
	if m.End() > s.next || m.LocalStart > max(m.End(), s.keep) ||
		len(m.Objects) > 0 && (m.Objects[0].Base > s.keep || m.Objects[0].Next <= s.keep || s.image != nil) {
		return state{}, nil, corrupt("manifest up to offset %d in a partition from %d to %d", m.End(), s.keep, s.next)
	}
	m.Generation, s.manifest = s.generation, m
	return s, offsets, nil
}

// CheckpointKeys returns the encryption keys that the objects in a partition's checkpoint need.
func CheckpointKeys(checkpoint []byte) (ids []record.KeyID, err error) {
	if _, checkpoint, err = cutShares(checkpoint); err != nil {
		return nil, err
	}
	dedup := newDedupTable(DefaultClients, 0)
	dedup.window = RememberedIDs
	s, _, err := decodeCheckpoint(checkpoint, &dedup)
	for _, k := range s.manifest.orEmpty(s.generation).Keys {
		ids = append(ids, k.ID)
	}
	return ids, err
}

var _ replica.KeyUser = (*Replica)(nil)

// CheckpointKeys implements replica.KeyUser.
func (*Replica) CheckpointKeys(checkpoint []byte) ([]record.KeyID, error) {
	return CheckpointKeys(checkpoint)
}
