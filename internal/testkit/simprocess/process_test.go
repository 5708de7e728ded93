package simprocess

import (
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
)

func TestKilledProcessReachesNothing(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	network, disk := simnet.New(1), vfs.NewMem(0)
	p, peer := &Process{Network: network, Host: "127.0.0.1"}, network.Listen("127.0.0.2:1")
	network.Listen("127.0.0.1:1")
	near, err := p.Dial(t.Context(), "127.0.0.2:1")
	must(err)
	far, err := peer.Accept()
	must(err)
	file, err := p.Mount(disk, nil).Create("/log")
	must(err)
	_, err = file.WriteAt([]byte("unflushed"), 0)
	must(err)

	next := p.Kill(disk)
	if _, err := file.WriteAt([]byte("late"), 9); err == nil {
		t.Error("it wrote to the disk")
	}
	if info, err := next.Stat("/log"); err != nil || info.Size != 9 {
		t.Errorf("the next process finds %+v, %v", info, err)
	}
	if _, err := near.Write([]byte("late")); err == nil {
		t.Error("it wrote to a connection")
	}
	if _, err := far.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("its peer reads %v", err)
	}
	if _, err := p.Dial(t.Context(), "127.0.0.2:1"); !errors.Is(err, syscall.ENETDOWN) {
		t.Errorf("its dial: %v", err)
	}
	if network.Listening("127.0.0.1:1") {
		t.Error("it still listens")
	}
}

// A server that could still write would report its kill to a client: as a failed disk, or as a lost peer.
func TestKilledProcessCannotReportItsKill(t *testing.T) {
	for name, awaitKill := range map[string]func(*Process, *vfs.Mem, net.Conn){
		"disk": func(p *Process, disk *vfs.Mem, _ net.Conn) {
			files := p.Mount(disk, nil)
			for files.SyncDir("/") == nil {
				runtime.Gosched()
			}
		},
		"connection": func(_ *Process, _ *vfs.Mem, c net.Conn) {
			_, _ = c.Read(make([]byte, 1)) // the peer sends nothing
		},
	} {
		t.Run(name, func(t *testing.T) {
			for range 10 {
				p := &Process{Network: simnet.New(1), Host: "127.0.0.1"}
				disk := vfs.NewMem(0)
				conns := dialMany(t, p, 1000) // closing so many takes long enough for another goroutine to run
				var server sync.WaitGroup
				server.Go(func() {
					awaitKill(p, disk, conns[0])
					if _, err := conns[len(conns)-1].Write([]byte("late")); err == nil {
						t.Error("it wrote to a connection")
					}
					if !p.Dead() {
						t.Error("it is not reported as dead")
					}
				})
				p.Kill(disk)
				server.Wait()
			}
		})
	}
}

// dialMany opens connections to another host, oldest first.
func dialMany(t *testing.T, p *Process, count int) []*simnet.Conn {
	t.Helper()
	const peer = "127.0.0.2:1"
	p.Network.Listen(peer)
	var dials sync.WaitGroup
	for range count {
		dials.Go(func() {
			if _, err := p.Dial(t.Context(), peer); err != nil {
				t.Error(err)
			}
		})
	}
	dials.Wait()
	return p.Network.Conns(p.Host)
}
