package vfs

import (
	"errors"
	"io"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// directAlignment is that of the position, length and buffer of a direct read. It covers the usual sector sizes.
	directAlignment = 4096
	// directChunk limits one read, because appends to the same file wait for it.
	directChunk = 256 << 10
)

var directBuffers = sync.Pool{New: func() any { return new([directChunk + directAlignment]byte) }}

// bypassCache switches a file to direct I/O, unless its file system has none.
func bypassCache(f *osFile) File {
	if f.setDirect(true) != nil {
		return f
	}
	return directFile{f}
}

func (f *osFile) setDirect(on bool) error {
	return f.retry("fcntl", func(fd int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err != nil {
			return err
		}
		if flags &^= unix.O_DIRECT; on {
			flags |= unix.O_DIRECT
		}
		_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
		return err
	})
}

// directFile hides the alignment that direct reads need. The kernel writes dirty pages back before it reads their range.
type directFile struct{ *osFile }

func (f directFile) ReadAt(p []byte, off int64) (n int, _ error) {
	raw := directBuffers.Get().(*[directChunk + directAlignment]byte)
	defer directBuffers.Put(raw)
	buf := raw[-uintptr(unsafe.Pointer(raw))%directAlignment:]
	for n < len(p) {
		at := off + int64(n)
		skip, got := int(at%directAlignment), 0
		want := min((skip+len(p)-n+directAlignment-1)&^(directAlignment-1), directChunk)
		err := f.retry("read", func(fd int) (err error) {
			got, err = unix.Pread(fd, buf[:want], at-int64(skip))
			return err
		})
		switch {
		case errors.Is(err, unix.EINVAL) && f.setDirect(false) == nil: // the device needs a larger alignment
			return f.osFile.ReadAt(p, off)
		case err != nil:
			return n, err
		case got <= skip:
			return n, io.EOF
		}
		n += copy(p[n:], buf[skip:got])
	}
	return n, nil
}
