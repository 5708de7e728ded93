package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
)

// connect gives both ends of a connection whose kernel buffers are so small that writes are cut short and have to wait.
func connect(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if near, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	if far, err = listener.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*net.TCPConn{near, far} {
		t.Cleanup(func() { _ = c.Close() })
		if err := errors.Join(c.SetWriteBuffer(32<<10), c.SetDeadline(time.Now().Add(time.Minute))); err != nil {
			t.Fatal(err)
		}
	}
	return near, far
}

func TestBytesArriveAsTheyWereWritten(t *testing.T) {
	for name, ends := range map[string]func() (net.Conn, net.Conn){
		"tcp":     func() (net.Conn, net.Conn) { return connect(t) },
		"another": net.Pipe,
	} {
		t.Run(name, func(t *testing.T) {
			near, far := ends()
			sizes := []int{0, 1, 256, 5000, 60_000, 128 << 10, 128<<10 + 1}
			sent := make([]byte, 3<<20)
			_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
			wrote := make(chan struct{})
			go func() {
				defer close(wrote)
				defer near.Close()
				w, rng := NewWriter(near), rand.New(rand.NewPCG(1, 2))
				for rest := sent; len(rest) > 0; {
					var buffers net.Buffers
					before, kinds := len(rest), 1+rng.IntN(len(sizes))
					for range []int{0, 1, 2, 3, 16, 17}[rng.IntN(6)] {
						n := min(len(rest), sizes[rng.IntN(kinds)])
						buffers, rest = append(buffers, rest[:n]), rest[n:]
					}
					left := before - len(rest)
					if rng.IntN(2) == 0 {
						buffers = w.TryWrite(buffers)
						left = len(bytes.Join(buffers, nil))
					}
					if n, err := w.Write(&buffers); err != nil || int(n) != left {
						t.Errorf("wrote %d of %d bytes: %v", n, left, err)
						return
					}
				}
			}()
			var got []byte
			r, room := NewReader(far), make([]byte, 128<<10+1)
			pools := []*ReadAheadPool{nil, {}}
			for i := 0; ; i++ {
				r.ReadAhead(pools[i%2])
				n, err := r.Read(room[:sizes[i%len(sizes)]])
				if got = append(got, room[:n]...); err != nil {
					if err != io.EOF {
						t.Errorf("the end is %v", err)
					}
					break
				}
			}
			_ = far.Close()
			<-wrote
			if !bytes.Equal(got, sent) {
				t.Errorf("%d bytes arrived, which are not the %d that were written", len(got), len(sent))
			}
		})
	}
}

func TestWriteToAPeerThatDoesNotRead(t *testing.T) {
	near, far := connect(t)
	_ = near.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	w, total := NewWriter(near), int64(0)
	for {
		buffers := net.Buffers{make([]byte, 7), make([]byte, 50_000)}
		n, err := w.Write(&buffers)
		if total += n; err == nil {
			continue
		}
		left, _ := io.Copy(io.Discard, &buffers)
		if !errors.Is(err, os.ErrDeadlineExceeded) || n+left != 50_007 {
			t.Fatalf("%d bytes written and %d left: %v", n, left, err)
		}
		break
	}
	_ = near.Close()
	if got, err := io.Copy(io.Discard, far); got != total || err != nil {
		t.Errorf("%d bytes were said to be written, %d arrived: %v", total, got, err)
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	for name, c := range map[string]struct {
		fail func(near, far *net.TCPConn)
		want error
	}{
		"deadline": {func(near, _ *net.TCPConn) { _ = near.SetDeadline(time.Now()) }, os.ErrDeadlineExceeded},
		"closed":   {func(near, _ *net.TCPConn) { _ = near.Close() }, net.ErrClosed},
		"reset":    {func(_, far *net.TCPConn) { _, _ = far.SetLinger(0), far.Close() }, syscall.ECONNRESET},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "reset" && runtime.GOOS == "windows" {
				t.Skip("has another number")
			}
			near, far := connect(t)
			go c.fail(near, far)
			var failed *net.OpError
			n, err := NewReader(near).Read(make([]byte, 10))
			if n != 0 || !errors.Is(err, c.want) || !errors.As(err, &failed) || failed.Op != "read" {
				t.Errorf("read %d bytes: %v", n, err)
			}
			if n, err := NewWriter(near).Write(&net.Buffers{{1}}); n != 0 || !errors.As(err, &failed) {
				t.Errorf("wrote %d bytes: %v", n, err)
			}
		})
	}
}

func TestNoAllocations(t *testing.T) {
	near, far := connect(t)
	w, r, b := NewWriter(near), NewReader(far), make([]byte, 100)
	all := net.Buffers{nil, nil}
	var buffers net.Buffers
	if n := testalloc.PerRun(t, 100, func() {
		buffers = append(all[:0], b[:10], b[10:])
		if _, err := w.Write(&buffers); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(r, b); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations for a write and a read", n)
	}
}
