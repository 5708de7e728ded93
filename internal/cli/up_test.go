package cli

import (
	"net"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/test/testbin"
)

func TestUpHasAConsoleIfItsPortIsTakenDuringTheStart(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	program, err := testbin.Whippet()
	if err != nil {
		t.Fatal(err)
	}
	if ln, err := net.Listen("tcp", config.Default().HTTP.Address); err == nil { // otherwise another process has it
		defer ln.Close()
	}
	node, err := startWithConsole(t.Context(), localnode.Config{Executable: program, Dir: t.TempDir(), Name: "n", Address: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	if node.Addresses().HTTP == "" {
		t.Error("the node has no HTTP listener")
	}
	if err := node.Stop(); err != nil {
		t.Error(err)
	}
}

func TestUpShowsNoPasswordThatWasRefused(t *testing.T) {
	if got := (&upCmd{customPassword: true}).console(&nodeInfo{Addresses: localnode.Addresses{HTTP: "h:1"}}); got != "Console: http://h:1/ui" {
		t.Errorf("got %q", got)
	}
}
