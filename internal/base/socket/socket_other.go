//go:build !linux

package socket

import "net"

func readFunc(conn net.Conn, _ *readAhead) func([]byte) (int, error) { return conn.Read }

// Writer writes to a connection.
type Writer struct{ conn net.Conn }

// NewWriter is for one goroutine at a time.
func NewWriter(conn net.Conn) *Writer { return &Writer{conn} }

// Write is buffers.WriteTo.
func (w *Writer) Write(buffers *net.Buffers) (int64, error) { return writeBuffers(w.conn, buffers) }

// TryWrite writes nothing.
func (w *Writer) TryWrite(buffers net.Buffers) net.Buffers { return buffers }

func hungUp(*net.TCPConn) bool { return false }

func received(*net.TCPConn) int { return 0 }
