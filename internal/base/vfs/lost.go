package vfs

import (
	"bytes"
	"math"
	"slices"
)

const (
	// MaxFolio is the largest unit of the page cache. Folios are aligned, and DropCache evicts only whole ones.
	MaxFolio = 2 << 20
	// restoreChunk is how much is compared at a time.
	restoreChunk = MaxFolio
	pageSize     = 4 << 10
	// minBlank is the shortest run of zeros that counts as an unwritten part of a sector. Shorter ones are common in valid data.
	minBlank = 32
)

// RestoreLostWrites finds what a failed flush has left in the page cache only, from a position to the end of the file, and writes it again.
// It returns the number of bytes written, which the caller must flush. There must be no concurrent writes to the file.
//
// The pages are evicted first, not only overwritten. That shows whether anything is lost, so a sound file is not written to, and it
// makes the file system map the blocks again: ext4 leaves the extent of a failed write marked as unwritten.
func RestoreLostWrites(f File, from int64) (restored int64, err error) {
	return restoreLost(f, from, math.MaxInt64)
}

// RestoreLostRange is RestoreLostWrites for a range. It continues to the position that it returns, which is not before the range's end.
func RestoreLostRange(f File, from, to int64) (end int64, err error) {
	end = (to + restoreChunk - 1) / restoreChunk * restoreChunk
	_, err = restoreLost(f, from, end)
	return end, err
}

func restoreLost(f File, from, to int64) (restored int64, err error) {
	size, err := f.Size()
	size = min(size, to)
	from -= from % pageSize
	if err != nil || from >= size {
		return 0, err
	}
	most := min(size-from, restoreChunk)
	buf := make([]byte, 2*most)
	for chunk := from - from%restoreChunk; chunk < size; chunk += restoreChunk {
		at := max(chunk, from)
		n := min(chunk+restoreChunk, size) - at
		cached, stored := buf[:n], buf[most:most+n]
		_, unreadable := f.ReadAt(cached, at)
		if unreadable != nil && !IsUnreadable(unreadable) {
			return restored, unreadable
		}
		if err := f.DropCache(chunk, restoreChunk); err != nil {
			return restored, err
		}
		if unreadable != nil {
			continue // readers now see the device's content
		}
		if _, err := f.ReadAt(stored, at); err == nil && bytes.Equal(cached, stored) {
			continue
		}
		if _, err := f.WriteAt(cached, at); err != nil {
			return restored, err
		}
		restored += n
	}
	return restored, nil
}

// HasBlankSector reports whether the share that some sector has of b, which is at position pos of its file, is all zeros. That is
// how an append looks that a crash has interrupted, and how a flipped bit does not.
func HasBlankSector(b []byte, pos int64) bool {
	for n := int(sectorSize - pos%sectorSize); len(b) > 0; n = sectorSize {
		share := b[:min(n, len(b))]
		if len(share) >= minBlank && slices.Max(share) == 0 {
			return true
		}
		b = b[len(share):]
	}
	return false
}

// BeginsBlank reports whether the part of b in its first sector is all zeros, however short it is. b is at position pos of its file.
func BeginsBlank(b []byte, pos int64) bool {
	share := b[:min(int(sectorSize-pos%sectorSize), len(b))]
	return len(share) > 0 && slices.Max(share) == 0
}
