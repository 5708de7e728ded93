package cluster

import (
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

// TestMembersCannotChange edits the roster of a node of three that has worked: whatever would change the members is refused with what
// differs and what to do, and the node starts again when the list is restored. Addresses may change. Data of older builds, which
// have recorded no names, are judged by the ids.
func TestMembersCannotChange(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		const at = 2
		record := filepath.Join(fleet.DataDir, "members.meta")
		recorded := func() bool { _, err := f.Disks[at].Stat(record); return err == nil }
		fleet.Eventually(t, recorded)
		n.Halt(at)
		edit := func(change func(r []config.Node) []config.Node) {
			roster := change(slices.Clone(n.Roster))
			n.Change = func(c *server.Config) { c.Cluster.Nodes = roster }
		}
		fourth := func(r []config.Node) []config.Node {
			r = append(r, r[0])
			r[3].Name, r[3].ReplicaID = "n3", 3
			return r
		}
		for _, tt := range []struct {
			name string
			old  bool // no names are recorded
			edit func(r []config.Node) []config.Node
			want []string // none = it starts
		}{
			{"added", false, fourth, []string{`node 3 ("n3") is new`, `0 ("n0"), 1 ("n1"), 2 ("n2")`, "restore the list"}},
			{"removed", false, func(r []config.Node) []config.Node { return r[1:] }, []string{`node 0 ("n0") is missing`}},
			{"renamed", false, func(r []config.Node) []config.Node { r[1].Name = "x"; return r }, []string{`node 1 ("n1") is called "x"`}},
			{"moved and in another order", false, func(r []config.Node) []config.Node {
				r[0].Advertised = "elsewhere"
				r[0].Ports.TCP++
				slices.Reverse(r)
				return r
			}, nil},
			{"added to old data", true, fourth, []string{`node 3 ("n3") is new`, "nodes 0, 1, 2."}},
			{"renamed in old data", true, func(r []config.Node) []config.Node { r[1].Name = "x"; return r }, nil},
			{"renamed again", false, func(r []config.Node) []config.Node { return r }, []string{`node 1 ("x") is called "n1"`}},
		} {
			if tt.old {
				if err := errors.Join(f.Disks[at].RemoveAll(record), f.Disks[at].RemoveAll(filepath.Join(fleet.DataDir, "cluster.meta"))); err != nil {
					t.Fatal(err)
				}
			}
			edit(tt.edit)
			err := n.TryRestart(at)
			if (err == nil) != (tt.want == nil) {
				t.Fatalf("%s: the start ended with %v", tt.name, err)
			}
			if err == nil {
				n.Login(at)
				fleet.Eventually(t, recorded)
				n.Halt(at)
				continue
			}
			for _, w := range append(tt.want, fleet.DataDir) {
				if !strings.Contains(err.Error(), w) {
					t.Errorf("%s: %v lacks %s", tt.name, err, w)
				}
			}
		}
	})
}

// TestMembersOfAClusterThatNeverWorked: a list that was wrong from the beginning can be corrected.
func TestMembersOfAClusterThatNeverWorked(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"wrong", "right"} {
		s, err := fleet.TryStart(t, func(c *server.Config) {
			fleet.ClusterOf(c, "127.0.0.1")
			c.Path = dir
			other := c.Cluster.Nodes[0]
			other.Name, other.ReplicaID = name, 1
			c.Cluster.Nodes = append(c.Cluster.Nodes, other)
		}, withPorts(t))
		if err != nil {
			t.Fatal(err)
		}
		fleet.Stop(t, s)
	}
}

// TestDataOfAnotherNode: the error names the key of the configuration that does not fit the data.
func TestDataOfAnotherNode(t *testing.T) {
	t.Parallel()
	alone, member := t.TempDir(), t.TempDir()
	fleet.Stop(t, fleet.StartIn(t, alone))
	in := func(dir string, change func(*server.Config)) error {
		s, err := fleet.TryStart(t, func(c *server.Config) { c.Path = dir; change(c) }, withPorts(t))
		if err == nil {
			fleet.Stop(t, s)
		}
		return err
	}
	cluster := func(c *server.Config) { fleet.ClusterOf(c, "127.0.0.1") }
	if err := in(member, cluster); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, dir string
		change    func(*server.Config)
		want      string
	}{
		{"alone, now joining", alone, func(c *server.Config) {
			c.Cluster.Enabled, c.Cluster.Join = true, []string{"127.0.0.1:1"}
		}, "without --join"},
		{"in a cluster, now alone", member, func(*server.Config) {}, "cluster.enabled: got false"},
		{"in another cluster", member, func(c *server.Config) { cluster(c); c.Cluster.Name = "other" }, `cluster.name: got "other"`},
		{"another replica", member, func(c *server.Config) {
			cluster(c)
			c.Cluster.Nodes[0].ReplicaID, c.ReplicaID = 1, 1
		}, "--replica-id: got 1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := in(tt.dir, tt.change); err == nil || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), tt.dir) {
				t.Errorf("%v lacks %s", err, tt.want)
			}
		})
	}
}

// withPorts gives a node of a cluster ports that are free, whatever its roster says.
func withPorts(t *testing.T) fleet.Option {
	t.Helper()
	var ls [2]net.Listener
	for i := range ls {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		ls[i] = l
	}
	return func(o *fleet.Setup) { o.Clients, o.Peers = ls[0], ls[1] }
}
