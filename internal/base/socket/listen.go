package socket

import "net"

// Listen opens a TCP port. On Linux, the kernel buffers about limit bytes for each connection, and further writes wait. The bytes in flight
// to a distant peer come on top of that, since its throughput depends on them.
func Listen(address string, limit int) (net.Listener, error) {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return &listener{ln.(*net.TCPListener), limit}, nil
}

type listener struct {
	*net.TCPListener

	limit int
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	limitSendBuffer(conn, l.limit)
	return conn, nil
}
