package transport

import (
	"time"

	"golang.org/x/sys/unix"
)

func setSocketOptions(fd uintptr, d time.Duration, unsent int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent)
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
}
