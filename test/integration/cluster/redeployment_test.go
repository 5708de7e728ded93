package server

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// pod is node i as a chart runs it that lists so many founders.
func pod(i, listed int, instance string) func(*Config) {
	return func(c *Config) {
		founder(i, listed)(c)
		if i > listed {
			c.ReplicaID = -1
		}
		c.Cluster.Join = []string{hostOf(1)}
		c.Instance = instance
	}
}

func startPods(f *fleet, count int) {
	// With cluster.join, a founder waits until the others have told it that they are empty too.
	failures := make([]error, count)
	var starting sync.WaitGroup
	for i := range count {
		starting.Go(func() { failures[i] = f.try(i+1, pod(i+1, count, "first")) })
	}
	starting.Wait()
	err := errors.Join(failures...)
	if err != nil {
		f.t.Fatal(err)
	}
	f.settle()
	f.createTopic(1)
	f.send(1, "a")
}

func TestMembersTrustTheirDirectoriesOverTheList(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startPods(f, 3)
		for _, i := range []int{5, 4} { // so that their ids differ from their places in the list
			f.start(i, pod(i, 5, "first"))
		}
		f.settle()
		for _, listed := range []int{5, 2} {
			for i := 1; i <= 5; i++ {
				f.stop(i)
				f.start(i, pod(i, listed, "first"))
				f.settle()
			}
			f.expect(4, "a")
		}
	})
}

func TestAddedMajorityFoundsNoSecondCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startPods(f, 1)
		f.stop(1)
		var starting sync.WaitGroup
		for _, i := range []int{2, 3} {
			starting.Go(func() {
				if f.try(i, pod(i, 3, "first")) == nil {
					t.Errorf("n%d has started without n1", i)
				}
			})
		}
		starting.Wait()
		for i := 1; i <= 3; i++ {
			f.start(i, pod(i, 3, "first"))
		}
		f.settle()
		f.expect(3, "a")
	})
}

func TestRemovedNodeRejoinsOnlyAsAnotherInstance(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startPods(f, 4)
		f.remove(1, 4)
		for range 2 {
			f.refused(4, "another node.instance", pod(4, 4, "first"))
		}
		f.refused(4, "--fresh", pod(4, 4, ""))
		f.start(4, pod(4, 4, "second"))
		f.settle()
		f.expect(4, "a")

		// A node that was removed while it was down has to learn that first.
		f.kill(4)
		f.remove(1, 4)
		f.start(4, pod(4, 4, "third"))
		f.awaitRemoved(4)
		f.start(4, pod(4, 4, "third"))
		f.settle()
		f.expect(4, "a")
	})
}

func TestMemberKeepsItsDataAsAnotherInstance(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startPods(f, 1)
		f.stop(1)
		f.start(1, pod(1, 1, "second"))
		f.expect(1, "a")
	})
}

func TestInterruptedWipeOfARemovedNodeIsRepeated(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startPods(f, 4)
		f.remove(1, 4)
		for _, last := range []string{"metadata", "node.meta", "cluster.meta"} {
			f.fault = func(op vfs.Op) error {
				if op.Kind == vfs.OpRemove && op.Name == dataDir+"/"+last {
					return errors.New("interrupted")
				}
				return nil
			}
			f.refused(4, "interrupted", pod(4, 4, "second"))
		}
		f.fault = nil
		f.start(4, pod(4, 4, "second"))
		f.settle()
	})
}

func TestHealthWarnsOfSharedMachines(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i, machine := range []string{"a", "b", "", ""} {
			f.start(i+1, founder(i+1, 4), func(c *Config) { c.Machine = machine })
		}
		f.settle()
		awaitLinks(f)
		f.expectDiagnosis(0)
		f.stop(3)
		f.start(3, founder(3, 4), func(c *Config) { c.Machine = "a" })
		f.settle()
		health := f.expectDiagnosis(5*time.Second, "shared_machine")
		if text := caseOf(health, "shared_machine").Text; !strings.Contains(text, `"a" runs n1 and n3`) {
			t.Error(text)
		}
	})
}

const rotationFile = "/password"

func withRotationFile(c *Config) { c.PasswordRotationFile = rotationFile }

func writeRotationFile(f *fleet, i int, password string) {
	f.t.Helper()
	if f.disks[i] == nil {
		f.disks[i] = vfs.NewMem(uint64(i))
	}
	err := vfs.ReplaceFile(f.disks[i], rotationFile, []byte(password))
	if err != nil {
		f.t.Fatal(err)
	}
}

func tryRootLogin(f *fleet, password string) error {
	c, err := client.Connect(f.t.Context(), "iggy://iggy:"+password+"@"+hostOf(1)+":8090", client.WithDialer(f.dialer()))
	if err != nil {
		return err
	}
	return c.Close()
}

// expectRootPassword lets the nodes read their files, and then expects that of all these passwords only the first works.
func expectRootPassword(f *fleet, passwords ...string) {
	f.t.Helper()
	f.settle()
	time.Sleep(4 * time.Second) // the node reads the file twice
	for n, password := range passwords {
		err := tryRootLogin(f, password)
		if (err == nil) != (n == 0) {
			f.t.Fatalf("login with %q: %v", password, err)
		}
	}
}

func TestRootPasswordFollowsItsFile(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 3} {
		t.Run(fmt.Sprint(count, " nodes"), func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				start := func(i int) { f.start(i, founder(i, count), withRotationFile) }
				for i := 1; i <= count; i++ {
					writeRotationFile(f, i, "stale")
					start(i)
				}
				expectRootPassword(f, "iggy", "stale") // only a change counts

				for i := 1; i <= count; i++ {
					writeRotationFile(f, i, "second")
				}
				expectRootPassword(f, "second", "iggy")

				writeRotationFile(f, 1, "")
				expectRootPassword(f, "second")

				f.stop(1)
				for i := 1; i <= count; i++ {
					writeRotationFile(f, i, "third")
				}
				start(1)
				expectRootPassword(f, "third", "second")

				// A restart does not undo a change by a command.
				c := f.connect(1, client.WithCredentials("iggy", "third"))
				err := c.ChangePassword(t.Context(), "iggy", "third", "by-command")
				if err != nil {
					t.Fatal(err)
				}
				f.stop(1)
				start(1)
				expectRootPassword(f, "by-command", "third")
			})
		})
	}
}

func TestStandaloneRootPasswordFollowsItsFile(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		writeRotationFile(f, 1, "iggy")
		f.start(1, withRotationFile)
		f.await("the first reading", func() bool { return len(f.glob(1, "root.rotation")) == 1 })
		writeRotationFile(f, 1, "second")
		f.await("the new password", func() bool { return tryRootLogin(f, "second") == nil })
	})
}
