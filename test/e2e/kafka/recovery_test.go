package kafka

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// commit commits an offset of a partition from outside the group, with copies of 4 KiB in the same record.
func (r *rig) commit(c *kgo.Client, partition int32, offset int64, copies int) {
	p := kmsg.OffsetCommitRequestTopicPartition{Partition: partition, Offset: offset, Metadata: new(strings.Repeat("x", 4096))}
	req := &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: slices.Repeat([]kmsg.OffsetCommitRequestTopicPartition{p}, copies)},
	}}
	r.eventually("a commit", func() bool {
		resp, err := req.RequestWith(r.ctx, c.Broker(int(r.coordinator(c))))
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func TestRecoveredCoordinatorReplicaHasAllOffsets(t *testing.T) {
	if os.Getenv("WHIPPET_SLOW") == "" {
		t.Skip("needs WHIPPET_SLOW=1")
	}
	for name, whileDown := range map[string]func(r *rig, c *kgo.Client, dir string){
		"snapshot": func(r *rig, c *kgo.Client, _ string) {
			for range 100 { // more than a segment, which the others then delete
				r.commit(c, 1, 20, 200)
			}
		},
		"deleted": func(_ *rig, _ *kgo.Client, dir string) { must(0, os.RemoveAll(dir)) },
		"corrupt": func(r *rig, _ *kgo.Client, dir string) {
			corrupted := false
			for _, file := range must(filepath.Glob(filepath.Join(dir, "*", "*", "*"))) {
				if data := string(must(os.ReadFile(file))); strings.Contains(data, "xxxx") {
					corrupted = true
					must(0, os.WriteFile(file, []byte(strings.Replace(data, "xxxx", "xxyx", 1)), 0o600))
				}
			}
			if !corrupted {
				r.t.Fatal("no segment holds the first commit")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := startRig(t)
			c := r.client(kgo.AllowAutoTopicCreation())
			must(0, c.ProduceSync(r.ctx, &kgo.Record{Topic: topic}).FirstErr())
			r.commit(c, 0, 100, 1)
			r.commit(c, 1, 20, 1)
			nodes, at := r.cluster.Nodes(), r.coordinator(c)
			victim, second, third := nodes[at], nodes[(at+1)%3], nodes[(at+2)%3]
			victim.Kill()
			<-victim.Process().Done()
			whileDown(r, c, filepath.Join(victim.Data(), "coordinators"))
			must(0, victim.Relaunch(r.ctx))
			r.eventually("the recovery", func() bool { return isReady(victim) })

			// Only the victim can win the last election: the second node lacks a commit, and the third is down.
			second.Kill()
			<-second.Process().Done()
			r.commit(c, 2, 3, 1)
			third.Kill()
			<-third.Process().Done()
			must(0, second.Relaunch(r.ctx))
			if got := r.committed(c); got != 123 {
				t.Errorf("the offsets add up to %d, want 123", got)
			}
		})
	}
}

func isReady(n *localnode.Node) bool {
	resp, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + n.Addresses().HTTP + "/readyz")
	return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}
