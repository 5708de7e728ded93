package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// maxExchange limits the request and the reply of an exchange.
const maxExchange = 8 << 20

// NewGuest returns the transport of a process that is not a node of a cluster yet. It has no peers, and only makes and answers exchanges.
func NewGuest(cfg Config) *Transport {
	cfg.setDefaults()
	cfg.Hello = Hello{Newest: cfg.Hello.Newest}
	return newTransport(cfg)
}

// Exchange sends one request to the peer port at an address, and returns the reply.
func (t *Transport) Exchange(ctx context.Context, address string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.HandshakeTimeout)
	defer cancel()
	conn, _, err := t.dial(ctx, address, 0, Exchange)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := writeSized(conn, request); err != nil {
		return nil, err
	}
	return readSized(conn)
}

func (t *Transport) serveExchange(conn net.Conn) {
	if conn.SetDeadline(time.Now().Add(t.cfg.HandshakeTimeout)) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.HandshakeTimeout/2)
	defer cancel()
	if request, err := readSized(conn); err == nil {
		_ = writeSized(conn, t.cfg.Exchange(ctx, request)) // the other side retries
	}
}

func writeSized(w io.Writer, b []byte) error {
	if _, err := w.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(b))), b...)); err != nil {
		return fmt.Errorf("transport: write: %w", err)
	}
	return nil
}

func readSized(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.LittleEndian, &size); err != nil {
		return nil, fmt.Errorf("transport: read: %w", err)
	}
	if size > maxExchange {
		return nil, fmt.Errorf("%w: %d bytes exceed the limit of %d", errFrame, size, maxExchange)
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, fmt.Errorf("transport: read: %w", err)
	}
	return b, nil
}

// padding fills the hello of an exchange up to the size of a client's frame header, so that a port for clients answers it at once.
func (h *Hello) padding() []byte {
	if h.Purpose != Exchange {
		return nil
	}
	return make([]byte, wire.HeaderSize-helloSize)
}

// Redirect returns what a port for clients answers to a frame header that is the hello of an exchange, and otherwise nil. peerPort is 0
// on a standalone node.
func Redirect(header []byte, peerPort uint16) []byte {
	if !bytes.HasPrefix(header, helloMagic[:]) {
		return nil
	}
	text := ""
	if peerPort != 0 {
		text = strconv.Itoa(int(peerPort))
	}
	return append([]byte{byte(ReasonClientPort), byte(len(text))}, text...)
}
