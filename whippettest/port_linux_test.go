package whippettest_test

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

// A port that can be bound is one that the kernel may give to another test.
func TestPortsStayReservedWhileTheNodeIsDown(t *testing.T) {
	node, other := whippettest.Start(t), whippettest.Start(t)
	node.Stop()
	for _, address := range []string{node.Addr(), node.KafkaAddr()} {
		local, err := net.ResolveTCPAddr("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		c, err := (&net.Dialer{LocalAddr: local}).Dial("tcp", other.Addr())
		if err == nil {
			_ = c.Close()
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a connection from %s: %v", address, err)
		}
	}
	node.Restart()
}
