package disks

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

// underBootID runs its arguments with the boot id in the file $0.
const underBootID = `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`

// machine is a node with its disk.
type machine struct {
	*harness.Node

	disk   *disk
	bootID string // path
}

// site is a cluster of machines.
type site struct {
	*harness.Cluster

	t        *testing.T
	rng      *rand.Rand
	machines []*machine
	absent   *machine // stays down until the end of the round; nil = none

	writtenBack float64 // the share of the files of which a power failure spares a range
}

func startSite(t *testing.T, rng *rand.Rand, format string, nodes int) *site {
	s := &site{t: t, rng: rng}
	mounts := newMountDir(t)
	// XFS copies an image atomically, like a cloud's snapshot.
	images := newDisk(t, "xfs", "8G", filepath.Join(t.TempDir(), "images"), filepath.Join(mounts, "images"))
	options := harness.Options{
		Nodes: nodes, Dir: t.ArtifactDir(), Data: map[int]string{}, HTTP: true, Kafka: true, KafkaFounders: true, Spread: true,
		Set: map[string]string{
			"tiered.location": strconv.Quote(t.TempDir()), "data_maintenance.messages.interval": `"1 s"`, "logging.level": `"info"`,
			"http.metrics.token": `"disks"`,
		},
	}
	for i := range nodes {
		name := harness.NodeName(i)
		d := newDisk(t, format, "1G", filepath.Join(images.path, name), filepath.Join(mounts, name))
		s.machines = append(s.machines, &machine{disk: d, bootID: filepath.Join(t.TempDir(), "boot_id")})
		options.Data[i] = filepath.Join(d.path, "data")
	}
	cluster, err := harness.Prepare(options)
	must(t, err)
	s.Cluster = cluster
	t.Cleanup(func() {
		err := cluster.Close(context.Background())
		if err != nil {
			t.Error(err)
		}
	})
	for i, m := range s.machines {
		m.Node = cluster.Node(i)
		m.Wrapper = []string{"unshare", "--mount", "--propagation", "slave", "sh", "-c", underBootID, m.bootID}
		s.boot(m)
	}
	s.start(s.machines)
	s.awaitReady()
	return s
}

func (s *site) boot(m *machine) {
	id := fmt.Sprintf("00000000-0000-4000-8000-%012x\n", s.rng.Uint64()>>16)
	must(s.t, os.WriteFile(m.bootID, []byte(id), 0o600))
}

func (s *site) start(machines []*machine) {
	for _, m := range machines {
		must(s.t, m.Start())
	}
}

func (s *site) awaitReady() {
	for _, m := range s.machines {
		if m == s.absent {
			continue
		}
		harness.Eventually(s.t, 2*harness.Patience, m.Name+" to be ready", func(ctx context.Context) error {
			_, err := m.Get(ctx, "/readyz")
			return err
		})
	}
}

func (s *site) returnAbsent() {
	if s.absent != nil {
		must(s.t, s.absent.Start())
		s.absent = nil
		s.awaitReady()
	}
}

// pick returns some machines at random.
func (s *site) pick(count int) (picked []*machine) {
	for _, i := range s.rng.Perm(len(s.machines))[:count] {
		picked = append(picked, s.machines[i])
	}
	return picked
}

// cutPower stops the processes at once, before they can see an error, and boots the machines without starting their nodes.
func (s *site) cutPower(machines []*machine) {
	for _, m := range machines {
		err := m.Pause()
		if err != nil && m.Running() { // a node that was told to stop may have ended
			s.t.Log(err)
		}
	}
	for _, m := range machines {
		m.disk.writeBack(s.rng, s.writtenBack)
		m.disk.shutDown()
	}
	for _, m := range machines {
		must(s.t, m.Kill())
	}
	for _, m := range machines {
		m.disk.unmount()
		m.disk.mount()
		s.boot(m)
	}
}

func (s *site) kafkaAddresses() (addresses []string) {
	for _, m := range s.machines {
		addresses = append(addresses, m.KafkaAddr())
	}
	return addresses
}

func (s *site) bootstrap() string { return strings.Join(s.kafkaAddresses(), ",") }
