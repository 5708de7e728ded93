package partition

import (
	"encoding/binary"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// The applied state in a checkpoint, little-endian. The encoding is canonical: equal states give equal bytes, and bytes
// that decode encode to themselves, so that replicas can be compared by hash. (Not while one has requests or offsets from a
// checkpoint of an older format and another has them from the log.)
//
//	[format:4 = 4][0:4][next offset:8][newest base timestamp:8][lowest offset kept:8][purge generation:8]
//	[keys:4]    then per key, ascending by (kind, key): [kind:1][copied:1][0:2][key:4][offset:8][written at:8]
//	            offset may be wire.OffsetBeforeFirst, from version 8 on; copied may be 1, from version 11 on
//	[names:4]   then per name of a single consumer, ascending by key: [key:4][length:1][name]
//	[rows:4]    then per row, in order of last use:
//	            [client:16][user:4][remembered:4][floor:8][used:8] and per remembered request, oldest first:
//	            [request:8][outcome:8][sum:8][mark:8]    outcome = base offset, or 2^63 | error code of an offset write;
//	                                                     sum and mark: see content, zero = not known
//
// Format 5 is written only when there are idempotent producers or external groups, which need cluster version 9. Its names, of which
// there may be none, begin with [kind:1] and are ascending by (kind, key). The producer tables follow them (see appendProducers).
//
// Format 7 is written only for a compacted partition, which needs cluster version 10: [format:4 = 7][0:4], the image and the image in
// progress (see appendImage), and then a checkpoint of another format.
//
// Format 8 is written only after a transaction or a gap, which need cluster version 11: [format:4 = 8][0:4], the transaction table (see
// appendTransactions), and then a checkpoint of another format.
//
// Format 9 is written only for a mirrored partition. It wraps a checkpoint of another format (see checkpointMirrorSize).
//
// Format 10 is written only for a partition with a manifest. It wraps a checkpoint of a lower format (see checkpointTiered).
//
// Format 12 is written only while a gap is due, or after a wide one. It wraps a checkpoint of format 10 or lower (see checkpointGaps).
//
// Format 3 has no names, and is written while there are none: so older releases can read it until all nodes keep names
// (version 7). Format 2 ends a key behind its offset, format 1 a remembered request behind its outcome too. They are read,
// never written.
const (
	checkpointMirrored      = 9
	checkpointTransactional = 8
	checkpointCompacted     = 7

	checkpointWide   = 5 // with producers and external groups
	checkpointFormat = 4
	checkpointPlain  = 3 // without names
	checkpointFixed  = 40
	checkpointKey    = 24
	checkpointKey2   = 16 // up to format 2
	checkpointRow    = 40
	checkpointSeen   = 32
	checkpointSeen1  = 16 // in format 1
)

// state is what all replicas agree on.
type state struct {
	next       uint64 // offset of the next message
	stamp      uint64 // newest entry time, µs: of a batch or of offset writes
	keep       uint64 // lowest offset kept: the newest trim
	generation uint64 // of the newest purge

	producers    *producers        // nil until the first idempotent producer
	transactions *transactionTable // nil until the first transaction or gap

	image    *Image // the messages below the compaction boundary
	building *Image // the kept records of a pass that has not finished

	manifest *Manifest // nil until the first upload

	mirror mirrorState

	gaps *gapTable // nil unless a gap is due, or the log has a wide one
}

func appendCheckpoint(dst []byte, s state, offsets *offsetTable, dedup *dedupTable) []byte {
	if s.gaps != nil {
		dst = appendGaps(dst, s.gaps)
	}
	if s.manifest != nil {
		dst = appendManifest(dst, s.manifest)
	}
	if s.mirror != (mirrorState{}) {
		dst = appendMirror(dst, s.mirror)
	}
	if s.transactions != nil {
		dst = appendTransactions(le.AppendUint64(dst, checkpointTransactional), s.transactions)
	}
	if s.image != nil || s.building != nil {
		dst = appendImage(appendImage(le.AppendUint64(dst, checkpointCompacted), s.image), s.building)
	}
	dst = slices.Grow(dst, checkpointFixed+8+len(offsets.stored)*checkpointKey+dedup.kept*(checkpointRow+4*checkpointSeen))
	keys := offsets.keys()
	named := 0
	for _, k := range keys {
		if offsets.stored[k].name != "" {
			named++
		}
	}
	format := uint64(checkpointFormat)
	if s.producers.applied() || offsets.count(external) > 0 {
		format = checkpointWide
	} else if named == 0 {
		format = checkpointPlain
	}
	dst = binary.LittleEndian.AppendUint64(dst, format)
	dst = binary.LittleEndian.AppendUint64(dst, s.next)
	dst = binary.LittleEndian.AppendUint64(dst, s.stamp)
	dst = binary.LittleEndian.AppendUint64(dst, s.keep)
	dst = binary.LittleEndian.AppendUint64(dst, s.generation)

	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(keys)))
	for _, k := range keys {
		var copied byte
		if offsets.stored[k].copied {
			copied = 1
		}
		dst = append(dst, byte(k.kind), copied, 0, 0)
		dst = binary.LittleEndian.AppendUint32(dst, k.key)
		dst = binary.LittleEndian.AppendUint64(dst, offsets.stored[k].offset)
		dst = binary.LittleEndian.AppendUint64(dst, offsets.stored[k].touched)
	}
	if format != checkpointPlain {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(named))
		for _, k := range keys {
			if name := offsets.stored[k].name; name != "" {
				if format == checkpointWide {
					dst = append(dst, byte(k.kind))
				}
				dst = appendName(binary.LittleEndian.AppendUint32(dst, k.key), name)
			}
		}
	}
	if format == checkpointWide {
		dst = appendProducers(dst, s.producers)
	}

	dst = binary.LittleEndian.AppendUint32(dst, uint32(dedup.kept))
	for r := dedup.oldest; r != nil; r = r.next {
		dst = wire.AppendU128(dst, r.id.client)
		dst = binary.LittleEndian.AppendUint32(dst, r.id.user)
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(r.seen)))
		dst = binary.LittleEndian.AppendUint64(dst, r.floor)
		dst = binary.LittleEndian.AppendUint64(dst, r.used)
		for i := range r.seen {
			e := r.at(i)
			dst = binary.LittleEndian.AppendUint64(dst, e.request)
			dst = binary.LittleEndian.AppendUint64(dst, uint64(e.outcome))
			dst = binary.LittleEndian.AppendUint64(dst, e.content.sum)
			dst = binary.LittleEndian.AppendUint64(dst, e.content.mark)
		}
	}
	return dst
}

// decodeCheckpoint fills empty tables. Counts are bounded by the bytes that are there before anything is allocated.
func decodeCheckpoint(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	if len(b) >= 8 && le.Uint64(b) == checkpointGaps {
		return decodeGaps(b, dedup)
	}
	return decodeWithoutGaps(b, dedup)
}

func decodeWithoutGaps(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	if len(b) >= 8 && le.Uint64(b) == checkpointTiered {
		return decodeTiered(b, dedup)
	}
	return decodeUntiered(b, dedup)
}

func decodeUntiered(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	if len(b) >= 8 && le.Uint64(b) == checkpointMirrored {
		return decodeMirrored(b, dedup)
	}
	return decodeUnmirrored(b, dedup)
}

func decodeUnmirrored(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	if len(b) >= 8 && le.Uint64(b) == checkpointTransactional {
		return decodeTransactional(b, dedup)
	}
	return decodeWithoutTransactions(b, dedup)
}

func decodeWithoutTransactions(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	if len(b) >= 8 && le.Uint64(b) == checkpointCompacted {
		return decodeCompacted(b, dedup)
	}
	return decodeUncompacted(b, dedup)
}

func decodeUncompacted(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	if len(b) < checkpointFixed+4 {
		return state{}, nil, corrupt("checkpoint of %d bytes", len(b))
	}
	key, seen := checkpointKey, checkpointSeen
	format := binary.LittleEndian.Uint64(b)
	switch format {
	case checkpointWide, checkpointFormat, checkpointPlain:
	case 2:
		key = checkpointKey2
	case 1:
		key, seen = checkpointKey2, checkpointSeen1
	default:
		return state{}, nil, corrupt("checkpoint format %d", format)
	}
	s := state{
		next:       binary.LittleEndian.Uint64(b[8:]),
		stamp:      binary.LittleEndian.Uint64(b[16:]),
		keep:       binary.LittleEndian.Uint64(b[24:]),
		generation: binary.LittleEndian.Uint64(b[32:]),
	}
	if s.keep > s.next {
		return state{}, nil, corrupt("trim to %d above next offset %d", s.keep, s.next)
	}
	b = b[checkpointFixed:]
	offsets, b, err := decodeKeys(b, s, key)
	if err != nil {
		return state{}, nil, err
	}
	if format >= checkpointFormat {
		if b, err = decodeNames(b, offsets, format); err != nil {
			return state{}, nil, err
		}
	}
	if format == checkpointWide {
		if b, err = decodeProducers(b, &s); err != nil {
			return state{}, nil, err
		}
	}
	if wide := s.producers.applied() || hasExternal(offsets); wide != (format == checkpointWide) {
		return state{}, nil, corrupt("checkpoint of format %d with the content of another", format)
	}
	if err := decodeRows(b, s, seen, dedup); err != nil {
		return state{}, nil, err
	}
	return s, offsets, nil
}

// decodeKeys reads the offsets, of which each takes size bytes.
func decodeKeys(b []byte, s state, size int) (map[offsetKey]storedOffset, []byte, error) {
	n := binary.LittleEndian.Uint32(b)
	b = b[4:]
	if uint64(n)*uint64(size) > uint64(len(b)) {
		return nil, nil, corrupt("%d offsets in %d bytes", n, len(b))
	}
	if n == 0 {
		return nil, b, nil
	}
	stored := make(map[offsetKey]storedOffset, n)
	var last offsetKey
	for range n {
		k := offsetKey{wire.ConsumerKind(b[0]), binary.LittleEndian.Uint32(b[4:])}
		o := storedOffset{offset: binary.LittleEndian.Uint64(b[8:]), copied: b[1] == 1}
		if size == checkpointKey {
			o.touched = binary.LittleEndian.Uint64(b[16:])
		}
		switch {
		case !validKind(k.kind) || b[1] > 1 || b[2]|b[3] != 0:
			return nil, nil, corrupt("offset kind % x", b[:4])
		case len(stored) > 0 && last.compare(k) >= 0:
			return nil, nil, corrupt("offset keys out of order")
		case o.next() > s.next && k.kind != external || o.touched > s.stamp:
			return nil, nil, corrupt("offset %d stored at %d, next offset %d at %d", o.offset, o.touched, s.next, s.stamp)
		}
		stored[k] = o
		last = k
		b = b[size:]
	}
	return stored, b, nil
}

func hasExternal(stored map[offsetKey]storedOffset) bool {
	for k := range stored {
		if k.kind == external {
			return true
		}
	}
	return false
}

// decodeNames adds the names of consumers to their offsets.
func decodeNames(b []byte, stored map[offsetKey]storedOffset, format uint64) ([]byte, error) {
	if len(b) < 4 {
		return nil, corrupt("checkpoint ends before its names")
	}
	n := binary.LittleEndian.Uint32(b)
	b = b[4:]
	if n == 0 && format == checkpointFormat {
		return nil, corrupt("checkpoint of format %d without names", checkpointFormat)
	}
	var last offsetKey
	for range n {
		kind := wire.ConsumerSingle
		if format == checkpointWide && len(b) > 0 {
			kind, b = wire.ConsumerKind(b[0]), b[1:]
		}
		if len(b) < 4 {
			return nil, corrupt("checkpoint ends in its names")
		}
		k := offsetKey{kind, binary.LittleEndian.Uint32(b)}
		o, known := stored[k]
		name, rest, ok := cutName(b[4:])
		if !ok || !known || kind == wire.ConsumerGroup || last.compare(k) >= 0 {
			return nil, corrupt("name of consumer %d", k.key)
		}
		o.name = name
		stored[k] = o
		last, b = k, rest
	}
	return b, nil
}

// decodeRows reads the rest; a remembered request takes seen bytes.
func decodeRows(b []byte, s state, seen int, dedup *dedupTable) error {
	if len(b) < 4 {
		return corrupt("checkpoint ends before its rows")
	}
	n := binary.LittleEndian.Uint32(b)
	b = b[4:]
	if uint64(n)*uint64(checkpointRow+seen) > uint64(len(b)) {
		return corrupt("%d rows in %d bytes", n, len(b))
	}
	if n > 0 {
		dedup.rows = make(map[identity]*dedupRow, n)
	}
	for range n {
		if len(b) < checkpointRow {
			return corrupt("row of %d bytes", len(b))
		}
		id := identity{wire.GetU128(b), binary.LittleEndian.Uint32(b[16:])}
		count := binary.LittleEndian.Uint32(b[20:])
		r := &dedupRow{
			id:    id,
			floor: binary.LittleEndian.Uint64(b[24:]),
			used:  binary.LittleEndian.Uint64(b[32:]),
			kept:  true,
		}
		b = b[checkpointRow:]
		switch {
		case count == 0 || int64(count) > int64(dedup.window) || uint64(count)*uint64(seen) > uint64(len(b)):
			return corrupt("row of %d requests in %d bytes", count, len(b))
		case dedup.rows[id] != nil:
			return corrupt("two rows of one client")
		case dedup.newest != nil && dedup.newest.used > r.used, r.used > s.stamp:
			return corrupt("rows out of order of use")
		}
		r.seen = make([]remembered, 0, count)
		r.top = r.floor
		for range count {
			e := remembered{request: binary.LittleEndian.Uint64(b), outcome: outcome(binary.LittleEndian.Uint64(b[8:]))}
			if seen == checkpointSeen {
				e.content = content{sum: binary.LittleEndian.Uint64(b[16:]), mark: binary.LittleEndian.Uint64(b[24:])}
			}
			if e.request == 0 || !e.outcome.valid() {
				return corrupt("remembered request %d with outcome %#x", e.request, uint64(e.outcome))
			}
			r.seen = append(r.seen, e)
			r.top = max(r.top, e.request)
			b = b[seen:]
		}
		dedup.rows[id] = r
		dedup.link(r)
		dedup.kept++
	}
	if len(b) != 0 {
		return corrupt("%d bytes after the checkpoint", len(b))
	}
	return nil
}
