package socket

import "net"

// PeerClosed reports whether the other end is known to have stopped writing, even if some of its bytes are still unread. It does not block,
// and may be called during a read. For a TCP connection it works only on Linux.
func PeerClosed(conn net.Conn) bool {
	switch c := conn.(type) {
	case interface{ PeerClosed() bool }:
		return c.PeerClosed()
	case interface{ NetConn() net.Conn }:
		return PeerClosed(c.NetConn())
	case *net.TCPConn:
		return hungUp(c)
	}
	return false
}
