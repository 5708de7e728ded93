package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The most that is moved without the scheduler: some microseconds of copying. Beside more, a wake-up does not count.
const (
	maxBytes   = 128 << 10
	maxBuffers = 16
)

func small(buffers [][]byte) bool {
	if len(buffers) > maxBuffers {
		return false
	}
	size := 0
	for _, b := range buffers {
		size += len(b)
	}
	return size > 0 && size <= maxBytes
}

// transfer is readv or writev of buffers that are small.
func transfer(call, fd uintptr, buffers [][]byte) (int, error) {
	var vectors [maxBuffers]unix.Iovec
	for i, b := range buffers {
		vectors[i].Base = unsafe.SliceData(b)
		vectors[i].SetLen(len(b))
	}
	n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&vectors[0])), uintptr(len(buffers)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// Readv is unix.Readv for the descriptor of a non-blocking socket, and no other.
func Readv(fd uintptr, buffers [][]byte) (int, error) {
	if !small(buffers) {
		return unix.Readv(int(fd), buffers)
	}
	return transfer(unix.SYS_READV, fd, buffers)
}

// half is one direction of a connection.
type half struct {
	conn net.Conn
	raw  syscall.RawConn // nil = it is not plain TCP

	// State of the current call. It is kept in fields, with a closure that is created once, so that a call allocates nothing.
	buffers [][]byte
	n       int
	err     error
	attempt func(fd uintptr) (done bool)
}

func (h *half) init(conn net.Conn, call uintptr) {
	h.conn = conn
	if tcp, ok := conn.(*net.TCPConn); ok {
		h.raw, _ = tcp.SyscallConn() // without it package net does everything
	}
	h.attempt = func(fd uintptr) bool {
		for h.err = unix.EINTR; h.err == unix.EINTR; {
			h.n, h.err = transfer(call, fd, h.buffers)
		}
		return h.err != unix.EAGAIN
	}
}

// outcome is that of the call, in the words of package net; interrupted is the deadline, or that the connection was closed.
func (h *half) outcome(op string, interrupted error) (int, error) {
	h.buffers = nil
	cause := errors.Unwrap(interrupted)
	switch {
	case interrupted == nil && h.err == nil:
		return h.n, nil
	case interrupted == nil:
		cause = os.NewSyscallError(op, h.err)
	case cause == nil:
		cause = interrupted
	}
	return 0, &net.OpError{Op: op, Net: "tcp", Source: h.conn.LocalAddr(), Addr: h.conn.RemoteAddr(), Err: cause}
}

type reader struct {
	half
	ahead *readAhead
	two   [2][]byte // the caller's buffer, and the memory for reading ahead
}

func readFunc(conn net.Conn, ahead *readAhead) func([]byte) (int, error) {
	r := &reader{ahead: ahead}
	r.init(conn, unix.SYS_READV)
	attempt := r.attempt
	r.attempt = func(fd uintptr) bool { // borrows for each attempt, so that no memory is held during the wait
		spare := ahead.borrow()
		r.two[1] = spare[:min(len(spare), maxBytes-len(r.two[0]))]
		done := attempt(fd)
		beyond := max(0, r.n-len(r.two[0]))
		ahead.keep(spare[:beyond])
		r.n, r.two[1] = r.n-beyond, nil
		return done
	}
	return r.read
}

func (r *reader) read(b []byte) (int, error) {
	if held := r.ahead.bytes; len(held) > 0 {
		n := copy(b, held)
		r.ahead.keep(held[n:])
		return n, nil
	}
	r.two[0] = b
	defer clear(r.two[:])
	if r.raw == nil || !small(r.two[:1]) {
		return r.conn.Read(b)
	}
	r.buffers = r.two[:]
	n, err := r.outcome("read", r.raw.Read(r.attempt))
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Writer writes to a connection.
type Writer struct {
	half
	once func(fd uintptr) // one attempt, as a closure that is created once
}

// NewWriter returns a writer for one goroutine at a time. Nothing else may write to the connection.
func NewWriter(conn net.Conn) *Writer {
	w := &Writer{}
	w.init(conn, unix.SYS_WRITEV)
	w.once = func(fd uintptr) { w.attempt(fd) }
	return w
}

// TryWrite writes as much as it can without waiting, which may be nothing, and returns the rest. It ignores the deadline, and leaves
// errors to the Write of that rest.
func (w *Writer) TryWrite(buffers net.Buffers) net.Buffers {
	if w.raw == nil || !small(buffers) {
		return buffers
	}
	w.buffers = buffers
	n, _ := w.outcome("write", w.raw.Control(w.once))
	consume(&buffers, n)
	return buffers
}

// Write is buffers.WriteTo: it writes all of them or fails, and takes off what it has written.
func (w *Writer) Write(buffers *net.Buffers) (written int64, err error) {
	for w.raw != nil && small(*buffers) {
		w.buffers = *buffers
		n, err := w.outcome("write", w.raw.Write(w.attempt))
		if err != nil {
			return written, err
		}
		written += int64(n)
		if consume(buffers, n); len(*buffers) == 0 {
			return written, nil
		}
	}
	n, err := writeBuffers(w.conn, buffers)
	return written + n, err
}

// hungUp reports whether the peer's FIN or reset has arrived, or this end is closed.
func hungUp(conn *net.TCPConn) (closed bool) {
	raw, err := conn.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0) // an event takes precedence over EINTR
			closed = ready > 0
		})
	}
	return closed || err != nil
}

// received returns the bytes in the receive queue.
func received(conn *net.TCPConn) int {
	var n int32 // stays 0 after an error
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_, _, _ = syscall.RawSyscall(unix.SYS_IOCTL, fd, unix.SIOCINQ, uintptr(unsafe.Pointer(&n)))
		})
	}
	return int(n)
}
