package tier

import (
	"slices"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/storage/record"
)

const (
	// minPieces is the least number of pieces into which a block is split, and minPieceSize overrides that.
	minPieces    = 4
	minPieceSize = 64 << 10
)

// splitEvicted replaces a block that is evicted under its reader by smaller ones, which can be downloaded and verified singly. With more
// readers than cached blocks, each poll would otherwise download a whole block. It requires c.mu.
func (c *Cache) splitEvicted(e *entry) {
	footer := c.footers.entries[partKey{e.name, e.object.footerPos(), int64(e.object.FooterBytes)}]
	if footer == nil {
		return
	}
	if at := slices.Index(footer.layout, e.Block); at >= 0 {
		share := c.blocks.limit / int64(2*max(c.streams.len, 1))
		pieces := e.block.split(e.Block, max(min(share, e.Size/minPieces), minPieceSize))
		footer.layout = slices.Concat(footer.layout[:at], pieces, footer.layout[at+1:])
		// The footer's own rows are shared until the first split.
		c.footers.charge(footer, footer.cost()+int64(len(footer.layout))*int64(unsafe.Sizeof(Block{})))
	}
}

// split divides the source's block between records, into pieces of at least a size except for the last. They lack MaxTimestamp.
func (s *blockSource) split(b Block, size int64) (pieces []Block) {
	piece := Block{Pos: b.Pos, Size: int64(len(s.data) - len(s.records)), Base: b.Base}
	for state, rest := s.start, s.records; len(rest) > 0; {
		h, _ := record.ParseHeader(rest) // newBlockSource has checked it
		state, rest = state.After(&h), rest[h.Length:]
		if h.IsData() {
			piece.LastTime = max(piece.LastTime, h.Timestamp)
		}
		if piece.Size += h.Length; piece.Size >= size || len(rest) == 0 {
			piece.Next, piece.Sum = state.Offset, xxh3.Hash(s.data[piece.Pos-b.Pos:][:piece.Size])
			pieces, piece = append(pieces, piece), Block{Pos: piece.Pos + piece.Size, Base: piece.Next}
		}
	}
	return pieces
}
