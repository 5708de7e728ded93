package socket

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// nearRoundTrip is the longest round trip at which a fixed buffer suffices: 128 KiB then carry 100 MB/s.
	nearRoundTrip = 1250 * time.Microsecond
	// tunedBuffer is about what the kernel gives a near connection by itself. A fixed size ends that tuning.
	tunedBuffer = 1 << 20
)

// limitSendBuffer ignores errors, since the connection works without the limit.
func limitSendBuffer(conn *net.TCPConn, limit int) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, limit)
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && needsFixedBuffer(limit, time.Duration(info.Rtt)*time.Microsecond) {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF, limit)
		}
	})
}

// needsFixedBuffer is true for a near peer, whose window is far larger than it needs, and stays full if its link is cut.
func needsFixedBuffer(limit int, roundTrip time.Duration) bool {
	return limit < tunedBuffer && roundTrip <= nearRoundTrip
}
