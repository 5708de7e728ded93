package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// floorNode is one process of the floor. Its system calls bypass Go's scheduler. Its writes block, which the light load permits.
type floorNode struct {
	files     []int // by partition
	followers []*floorConn
	conns     []*floorConn  // including followers
	polls     []unix.PollFd // the listener, and then conns

	uncommitted []floorRequest // oldest first
	committed   int            // requests so far
	unread      []byte         // committed records
	parked      *floorConn     // the consumer, while it waits
	frame       []byte         // scratch
}

type floorConn struct {
	fd           int
	in           []byte
	acknowledged int // requests so far, if it leads to a follower
}

type floorRequest struct {
	producer *floorConn
	records  []byte
}

// runFloorNode takes a directory, the node's number, the number of partitions, and the addresses of all nodes. It runs until it is killed.
func runFloorNode(ctx context.Context, args []string) error {
	if len(args) < 4 {
		return errors.New("floor-node is started by the ordinary comparison")
	}
	self, selfErr := strconv.Atoi(args[1])
	partitions, partitionsErr := strconv.Atoi(args[2])
	if err := errors.Join(selfErr, partitionsErr); err != nil {
		return err
	}
	addresses := args[3:]
	n := new(floorNode)
	for i := range partitions {
		fd, err := unix.Open(filepath.Join(args[0], fmt.Sprintf("%d-%d", self, i)), unix.O_CREAT|unix.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		n.files = append(n.files, fd)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addresses[self])
	if err != nil {
		return err
	}
	fd, err := detach(listener.(*net.TCPListener))
	if err != nil {
		return err
	}
	n.polls = []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for _, address := range slices.Delete(addresses, self, self+1) {
		if err := retry(ctx, func() error { return n.dialFollower(ctx, address) }); err != nil {
			return err
		}
	}
	debug.SetGCPercent(-1)
	for ctx.Err() == nil && err == nil {
		err = n.step()
	}
	return err
}

// detach takes a socket away from Go's poller, and returns a blocking descriptor for it.
func detach(socket interface {
	File() (*os.File, error)
	Close() error
}) (int, error) {
	file, err := socket.File()
	if err != nil {
		return 0, err
	}
	fd, err := unix.Dup(int(file.Fd()))
	return fd, errors.Join(err, file.Close(), socket.Close(), unix.SetNonblock(fd, false))
}

func (n *floorNode) dialFollower(ctx context.Context, address string) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	fd, err := detach(c.(*net.TCPConn))
	if err == nil {
		n.followers = append(n.followers, n.add(fd))
	}
	return err
}

func (n *floorNode) add(fd int) *floorConn {
	c := &floorConn{fd: fd, in: make([]byte, 0, 1<<20)}
	n.conns = append(n.conns, c)
	n.polls = append(n.polls, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN})
	return c
}

// step waits for frames, and handles them.
func (n *floorNode) step() error {
	_, _, errno := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&n.polls[0])), uintptr(len(n.polls)), 0, 0, 0, 0)
	if errno == unix.EINTR {
		return nil
	} else if errno != 0 {
		return errno
	}
	for i, c := range slices.Backward(n.conns) {
		if n.polls[1+i].Revents == 0 {
			continue
		}
		size, err := transfer(unix.SYS_READ, c.fd, c.in[len(c.in):cap(c.in)])
		if size == 0 || err != nil {
			n.remove(i)
			continue
		}
		c.in = c.in[:len(c.in)+size]
		if err := n.handleFrames(c); err != nil {
			return err
		}
	}
	if n.polls[0].Revents != 0 {
		fd, _, err := unix.Accept(int(n.polls[0].Fd))
		if err != nil {
			return err
		}
		n.add(fd)
		return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	}
	return nil
}

func (n *floorNode) remove(i int) {
	if n.parked == n.conns[i] {
		n.parked = nil
	}
	_ = unix.Close(n.conns[i].fd) // its other end is closed
	n.conns = slices.Delete(n.conns, i, i+1)
	n.polls = slices.Delete(n.polls, 1+i, 2+i)
}

func transfer(call uintptr, fd int, b []byte) (int, error) {
	for {
		size, _, errno := syscall.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		switch errno {
		case 0:
			return int(size), nil
		case unix.EINTR:
		default:
			return 0, errno
		}
	}
}

func (n *floorNode) send(c *floorConn, kind byte, records []byte) error {
	n.frame = appendFloorFrame(n.frame[:0], kind, records)
	for rest := n.frame; len(rest) > 0; {
		size, err := transfer(unix.SYS_WRITE, c.fd, rest)
		if err != nil {
			return err
		}
		rest = rest[size:]
	}
	return nil
}

func (n *floorNode) handleFrames(c *floorConn) error {
	rest := c.in
	for len(rest) >= floorHeader {
		end := floorHeader + int(binary.LittleEndian.Uint32(rest))
		if end > len(rest) {
			break
		}
		if err := n.handle(c, rest[floorHeader-1], rest[floorHeader:end]); err != nil {
			return err
		}
		rest = rest[end:]
	}
	c.in = append(c.in[:0], rest...)
	return nil
}

func (n *floorNode) handle(c *floorConn, kind byte, records []byte) (err error) {
	switch kind {
	case floorProduce:
		for _, follower := range n.followers {
			err = errors.Join(err, n.send(follower, floorAppend, records))
		}
		n.uncommitted = append(n.uncommitted, floorRequest{c, slices.Clone(records)})
		err = errors.Join(err, n.store(records))
	case floorAppend:
		return errors.Join(n.store(records), n.send(c, floorAcknowledge, nil))
	case floorAcknowledge:
		c.acknowledged++
	case floorFetch:
		n.parked = c
	}
	return errors.Join(err, n.respond())
}

// store makes one write for each partition.
func (n *floorNode) store(records []byte) error {
	var written []uint32
	for rest := records; len(rest) > 0; rest = rest[floorRecord:] {
		partition := binary.LittleEndian.Uint32(rest)
		if slices.Contains(written, partition) {
			continue
		}
		written = append(written, partition)
		n.frame = n.frame[:0]
		for record := range slices.Chunk(rest, floorRecord) {
			if binary.LittleEndian.Uint32(record) == partition {
				n.frame = append(n.frame, record...)
			}
		}
		if _, err := transfer(unix.SYS_WRITE, n.files[partition], n.frame); err != nil {
			return err
		}
	}
	return nil
}

// respond answers the requests that a majority has stored, and the consumer.
func (n *floorNode) respond() (err error) {
	for len(n.uncommitted) > 0 && n.copies(n.committed) > (1+len(n.followers))/2 {
		oldest := n.uncommitted[0]
		n.uncommitted = n.uncommitted[1:]
		n.committed++
		n.unread = append(n.unread, oldest.records...)
		err = errors.Join(err, n.send(oldest.producer, floorProduce, nil))
	}
	if n.parked != nil && len(n.unread) > 0 {
		err = errors.Join(err, n.send(n.parked, floorFetch, n.unread))
		n.parked = nil
		n.unread = n.unread[:0]
	}
	return err
}

// copies counts the nodes that have stored a request, given the number of requests before it.
func (n *floorNode) copies(request int) int {
	count := 1
	for _, follower := range n.followers {
		if follower.acknowledged > request {
			count++
		}
	}
	return count
}
