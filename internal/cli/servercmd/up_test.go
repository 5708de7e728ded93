package servercmd

import (
	"net"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testbin"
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
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	check := func(name string, node *localnode.Node, stop func() error) {
		if http := node.Addresses().HTTP; http == "" || http == taken.Addr().String() {
			t.Errorf("%s: the node's HTTP address is %q", name, http)
		}
		if err := stop(); err != nil {
			t.Fatal(err)
		}
	}

	dir := t.TempDir()
	for name, http := range map[string]string{"default port": "", "configured port": taken.Addr().String()} {
		node, err := startWithConsole(t.Context(), localnode.Config{
			Executable: program, Dir: dir, Name: localnode.NodeName(0), Address: "127.0.0.1:0", HTTP: http,
		})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		check(name, node, node.Stop)
	}
	for _, growth := range []localnode.Growth{{Members: []int{0}, Joining: []int{1}}, {Members: []int{0, 1}}} {
		growth.HTTP = taken.Addr().(*net.TCPAddr).Port
		cluster, err := startClusterWithConsole(t.Context(), localnode.ClusterConfig{Executable: program, Dir: dir, Growth: &growth})
		if err != nil {
			t.Fatalf("members %v: %v", growth.Members, err)
		}
		check("grown cluster", cluster.Nodes()[0], cluster.Stop)
	}
}

func TestUpPassesWriteCachingToItsNodes(t *testing.T) {
	for _, on := range []bool{false, true} {
		settings, err := (&UpCmd{Data: t.TempDir(), WriteCaching: on}).prepareSettings()
		if err != nil || strings.Contains(settings, "cluster.default_write_caching = true") != on {
			t.Errorf("with the flag %t: %s, %v", on, settings, err)
		}
	}
}

func TestUpShowsNoPasswordThatWasRefused(t *testing.T) {
	if got := (&UpCmd{customPassword: true}).console(&NodeInfo{Addresses: localnode.Addresses{HTTP: "h:1"}}); got != "Console: http://h:1/ui" {
		t.Errorf("got %q", got)
	}
}
