package tier

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// A recovery point is [magic:7][version:1][key id:8, zero = not encrypted] JSON [XXH3-64 of all that:8].
const (
	pointMagic      = "WPPOINT"
	pointVersion    = 1
	pointHeaderSize = 16
	pointsPrefix    = "recovery/"
)

// Point is a recovery point: what a rebuild needs besides the objects.
type Point struct {
	PointID

	Catalog   []byte // as in a backup
	Positions Positions
	// Abandoned are the sorted names of objects that are from another history of their partitions.
	Abandoned []string `json:",omitempty"`
	// Credentials reports whether the catalog has password hashes and access tokens. Locked are the users who lack them otherwise.
	Credentials bool
	Locked      []string
}

// PointID orders recovery points by the metadata log, so that neither a wrong clock nor a deposed leader's late write undoes a revocation.
type PointID struct {
	Index uint64 // of the catalog
	Time  uint64 // µs
}

// Name returns the name of the object.
func (id PointID) Name() string { return fmt.Sprintf(pointsPrefix+"%020d-%020d", id.Index, id.Time) }

// ParsePointName accepts exactly what [PointID.Name] returns.
func ParsePointName(name string) (id PointID, ok bool) {
	_, err := fmt.Sscanf(name, pointsPrefix+"%d-%d", &id.Index, &id.Time)
	return id, err == nil && id.Name() == name
}

// Positions may be older than the catalog of their recovery point, and lack its newest partitions.
type Positions map[group.ID]*Position

// Position is the state of a tiered partition and its consumers at a time.
type Position struct {
	Time              uint64 // µs
	Floor             Floor
	UploadedEnd, Next uint64
	Offsets           []wire.RestoredOffset `json:",omitempty"` // as in a backup
}

// PositionOf returns a partition's position, or an empty one if it has none from a purge generation on. p may be nil.
func (p *Point) PositionOf(id group.ID, generation uint64) Position {
	if p != nil {
		if at := p.Positions[id]; at != nil && at.Floor.Generation >= generation {
			return *at
		}
	}
	return Position{Floor: Floor{Generation: generation}}
}

// PointKeyError means that a recovery point is encrypted with a key other than the given one.
type PointKeyError struct{ Needed record.KeyID }

func (e *PointKeyError) Error() string {
	return fmt.Sprintf("it is encrypted with the key whose id is %s", e.Needed)
}

// pointCipher derives a key of its own, because batches use counters as nonces.
func pointCipher(key []byte) (cipher.AEAD, error) {
	derived, err := hkdf.Expand(sha256.New, key, "whippet recovery point", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Encode returns the object, which is encrypted unless the key is nil.
func (p *Point) Encode(key []byte) ([]byte, error) {
	body, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	var id record.KeyID
	if key != nil {
		aead, err := pointCipher(key)
		if err != nil {
			return nil, err
		}
		id, body = record.IDOfKey(key), aead.Seal(nil, nil, body, nil)
	}
	b := slices.Concat([]byte(pointMagic), []byte{pointVersion}, id[:], body)
	return le.AppendUint64(b, xxh3.Hash(b)), nil
}

// ParsePoint accepts any input, and fails with ErrCorrupt, a *PointKeyError or a *record.VersionError.
func ParsePoint(b []byte, keys [][]byte) (*Point, error) {
	end := len(b) - 8
	if end < pointHeaderSize || !bytes.HasPrefix(b, []byte(pointMagic)) || le.Uint64(b[end:]) != xxh3.Hash(b[:end]) {
		return nil, corrupt("it does not match its checksum")
	}
	if version := b[len(pointMagic)]; version != pointVersion {
		return nil, &record.VersionError{File: "the recovery point", Version: version, Known: pointVersion}
	}
	body := b[pointHeaderSize:end]
	if id := record.KeyID(b[8:]); id != (record.KeyID{}) {
		i := slices.IndexFunc(keys, func(key []byte) bool { return record.IDOfKey(key) == id })
		if i < 0 {
			return nil, &PointKeyError{id}
		}
		aead, err := pointCipher(keys[i])
		if err == nil {
			body, err = aead.Open(nil, nil, body, nil)
		}
		if err != nil {
			return nil, corrupt("%v", err)
		}
	}
	p := new(Point)
	if err := json.Unmarshal(body, p); err != nil {
		return nil, corrupt("%v", err)
	}
	return p, nil
}

// ListPoints returns the recovery points, oldest first.
func ListPoints(ctx context.Context, source Source) (points []objstore.Object, err error) {
	err = Walk(ctx, source, pointsPrefix, func(o objstore.Object) {
		if _, ok := ParsePointName(o.Name); ok {
			points = append(points, o)
		}
	})
	return points, err
}

// NewestPoint returns the newest intact recovery point or nil, and what is wrong with each newer one. It never passes over a point
// for any other reason, such as its key.
func NewestPoint(ctx context.Context, source Source, keys [][]byte) (p *Point, damaged []error, _ error) {
	points, err := ListPoints(ctx, source)
	if err != nil {
		return nil, nil, err
	}
	for _, o := range slices.Backward(points) {
		b, err := ReadRange(ctx, source, o.Name, 0, o.Size)
		if err == nil {
			if p, err = ParsePoint(b, keys); err == nil {
				return p, damaged, nil
			}
		}
		if err = fmt.Errorf("%s: %w", o.Name, err); !errors.Is(err, ErrCorrupt) && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
		damaged = append(damaged, err)
	}
	return nil, damaged, nil
}
