package vfs

import "slices"

// zeros is the content of all files of up to 64 MiB that were extended and never written, such as a node's ballast. It is never modified,
// so its pages cost nothing. Code that changes a file's content must call writable first.
var zeros [64 << 20]byte

func sharesZeros(content []byte) bool { return cap(content) > 0 && &content[:1][0] == &zeros[0] }

// writable returns content, or a copy if it is shared.
func writable(content []byte) []byte {
	if sharesZeros(content) {
		return make([]byte, len(content))
	}
	return content
}

func cloneContent(content []byte) []byte {
	if sharesZeros(content) {
		return content
	}
	return slices.Clone(content)
}

// resize sets a length. New bytes are zero, also where a longer content was before.
func resize(content []byte, size int64) []byte {
	switch {
	case size <= int64(len(content)):
		return content[:size]
	case (cap(content) == 0 || sharesZeros(content)) && size <= int64(len(zeros)):
		return zeros[:size]
	case size > int64(cap(content)):
		grown := make([]byte, size, max(size, 2*int64(cap(content))))
		copy(grown, content)
		return grown
	}
	clear(content[len(content):size])
	return content[:size]
}
