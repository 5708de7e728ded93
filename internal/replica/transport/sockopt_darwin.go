package transport

import (
	"time"

	"golang.org/x/sys/unix"
)

// setSocketOptions rounds the timeout up: its unit is a second.
func setSocketOptions(fd uintptr, d time.Duration, unsent int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent)
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int((d+time.Second-1)/time.Second))
}
