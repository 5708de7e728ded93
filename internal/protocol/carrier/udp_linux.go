package carrier

import (
	"encoding/binary"
	"net"

	"github.com/quic-go/quic-go"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// udpSocket is what the library for QUIC asks of a socket to use all that the system offers.
type udpSocket interface {
	quic.OOBCapablePacketConn
	SetWriteBuffer(bytes int) error
}

// coalesced is a socket from which packets that came together are read with one call. The kernel need not even take apart
// what a sender on this machine gave it in one piece: that saves a third of all that a megabyte over QUIC costs.
type coalesced struct {
	udpSocket
	memory [64 << 10]byte
	rest   []byte // packets that were not handed on
	size   int    // of each of them but the last
	from   net.Addr
	about  [128]byte // what the kernel says of them
	said   int       // of about
}

// coalesce makes a socket one. When the kernel cannot put packets together they come one by one.
func coalesce(socket net.PacketConn) net.PacketConn {
	u, ok := socket.(udpSocket)
	if !ok {
		return socket
	}
	raw, err := u.SyscallConn()
	if err != nil {
		return socket
	}
	if err := raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO, 1) }); err != nil {
		return socket
	}
	return &coalesced{udpSocket: u}
}

// ReadBatch is where the library for QUIC reads packets from.
func (c *coalesced) ReadBatch(into []ipv4.Message, _ int) (int, error) {
	if len(c.rest) == 0 {
		n, said, _, from, err := c.ReadMsgUDP(c.memory[:], c.about[:])
		if err != nil {
			return 0, err
		}
		c.rest, c.size, c.from, c.said = c.memory[:n], max(n, 1), from, said
		for about := c.about[:said]; len(about) > 0; {
			head, body, more, err := unix.ParseOneSocketControlMessage(about)
			if err != nil {
				break
			}
			if head.Level == unix.IPPROTO_UDP && head.Type == unix.UDP_GRO && len(body) >= 4 {
				c.size = int(binary.NativeEndian.Uint32(body))
			}
			about = more
		}
	}
	n := 0
	for ; n < len(into) && (n == 0 || len(c.rest) > 0); n++ {
		m, packet := &into[n], c.rest[:min(c.size, len(c.rest))]
		m.N, m.NN, m.Addr = copy(m.Buffers[0], packet), copy(m.OOB, c.about[:c.said]), c.from
		c.rest = c.rest[len(packet):]
	}
	return n, nil
}
