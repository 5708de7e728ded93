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

// Unread returns how many bytes have arrived that the connection has not read, or 0 if that is unknown. Below TLS it counts encrypted
// bytes. It does not block, and works only on Linux.
func Unread(conn net.Conn) int {
	switch c := conn.(type) {
	case interface{ Unread() int }:
		return c.Unread()
	case interface{ NetConn() net.Conn }:
		return Unread(c.NetConn())
	case *net.TCPConn:
		return received(c)
	}
	return 0
}
