package simprocess

import (
	"errors"
	"io"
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
