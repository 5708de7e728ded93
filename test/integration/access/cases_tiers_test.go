package access

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

var tierCommands = featureCases{access: tierAccess, visit: (*tour).visitTiers, losses: tierLosses}

func tierAccess(n sampleNames) []accessCase {
	s, t := n.stream, n.topic
	return []accessCase{
		{&wire.GetTieredTopics{}, anyUser, ""},
		{&wire.GetTieredTopic{Stream: s, Topic: t}, mayReadTopic, "topic describe"},
		{&wire.GetObjectStore{}, mayReadServers, "cluster describe"},
		{&wire.ClaimObjectStore{}, mayManageServers, "cluster alter"},
		{&wire.VerifyTier{Stream: s, Topic: t}, noSingleFlag, "cluster describe, topic read"},  // ReadServers, and polling
		{&wire.GiveUpObject{Stream: s, Topic: t}, noSingleFlag, "cluster alter, topic delete"}, // ManageServers, and managing the topic
		{&wire.GetImportTarget{}, noSingleFlag, "permission, cluster alter"},                   // as for a backup
		{&wire.ImportObjects{}, noSingleFlag, "permission, cluster alter, topic write"},
	}
}

func (r *tour) awaitTier(topic string, localStart, uploadedEnd uint64) {
	r.T.Helper()
	r.Await("the upload", func() bool {
		t, err := r.Admin.TieredTopic(r.ctx, "s", topic)
		return err == nil && t.Partitions[0].LocalStart == localStart && t.Partitions[0].UploadedEnd == uploadedEnd
	})
}

func (r *tour) visitTiers() {
	s, t := tourStream, wire.Name("tiered")
	r.objects.SetFaults(simstore.Faults{Down: true})
	r.askInVain(&wire.ClaimObjectStore{}, new(wire.ClaimedObjectStore))
	remote := []wire.ConfigChange{{Name: metadata.KafkaRemoteStorage, Value: "true"}}
	r.askInVain(&wire.ConfigureKafkaTopic{Name: "s.t", Configs: remote}, new(wire.KafkaTopicChange))
	r.objects.SetFaults(simstore.Faults{})
	r.configure("tiered", 3, "remote.storage.enable=true", "segment.bytes=1048576")
	r.write("tiered", 1<<20, 1)
	r.awaitTier("tiered", 0, 1)
	r.ask(&wire.GetTieredTopics{}, new(wire.TieredTopics))
	r.ask(&wire.GetTieredTopic{Stream: s, Topic: t}, new(wire.TieredTopic))
	r.ask(&wire.VerifyTier{Stream: s, Topic: t}, new(wire.VerifiedTier), "Bytes")
	r.ask(&wire.GetObjectStore{CountUnreferenced: true}, new(wire.ObjectStore))
	r.ask(&wire.ClaimObjectStore{}, new(wire.ClaimedObjectStore))

	plan, err := r.Running[1].Catalog().PlanImport("s", "imported", 1, 1)
	r.Must(err)
	stream, topic := plan.StreamByID(1), slices.Collect(plan.Topics())[0]
	topic.Partitions[0].First = 2
	r.ask(&wire.RestoreTopic{Entry: (&metadata.RestoreTopic{Stream: *stream, Topic: topic}).Append(nil)}, nil)
	r.ask(&wire.GetImportTarget{}, new(wire.ImportTarget), "Cluster|Marker")
	objects := partition.AppendRun(nil, tier.Run{Objects: []tier.Object{{Next: 2}}})
	r.askTwice(&wire.ImportObjects{StreamID: 1, TopicID: topic.ID, Objects: objects}, nil)
	lost := tier.Name{Group: r.groupOf("imported").Group(), Epoch: tier.ImportEpoch, Next: 2}
	r.ask(&wire.GiveUpObject{Stream: s, Topic: wire.ID(topic.ID), Object: lost.String()}, new(wire.GivenUpObject))
	r.askInVain(&wire.GiveUpObject{Stream: s, Topic: t, Object: "none"}, new(wire.GivenUpObject))
}

func tierLosses() []lossCase {
	createTiered := func(r *lossRig, c *client.Client) error {
		return fleet.ErrorOf(c.CreateTopic(r.ctx, "s", "tiered", client.TopicConfig{Tiered: true}))
	}
	return []lossCase{
		{code: wire.CodeClaimObjectStore, call: cluster.CodeClaimStore, unobserved: true, prepare: createTiered,
			run: func(r *lossRig, c *client.Client) error {
				return fleet.ErrorOf(c.ClaimObjectStore(r.ctx, client.ClaimOptions{}))
			}},
		importLoss(),
		giveUpLoss(),
	}
}

// importLoss imports a run whose object nobody reads.
func importLoss() lossCase {
	return lossCase{code: wire.CodeImportObjects, effect: command.Idempotent, call: cluster.CodeQuery, unobserved: true,
		prepare: func(r *lossRig, c *client.Client) error {
			cat, err := r.Running[1].Catalog().PlanImport("s", "imported", 1, 1)
			for t := range cat.Topics() {
				t.Partitions[0].First = 2
				err = cmp.Or(err, c.RestoreTopic(r.ctx, (&metadata.RestoreTopic{Stream: *cat.StreamByID(t.Stream), Topic: t}).Append(nil)))
			}
			return err
		},
		run: func(r *lossRig, c *client.Client) error {
			t, run := r.Running[1].Catalog().KafkaTopic("s.imported"), tier.Run{Objects: []tier.Object{{Next: 2}}}
			return c.ImportObjects(r.ctx, wire.ImportObjects{StreamID: t.Stream, TopicID: t.ID, Objects: partition.AppendRun(nil, run)})
		}}
}

// giveUpLoss gives up the object of importLoss, which was never stored.
func giveUpLoss() lossCase {
	return lossCase{code: wire.CodeGiveUpObject, effect: command.Idempotent, call: cluster.CodeCommitGiveUp, unobserved: true,
		prepare: lossSteps(importLoss().prepare, importLoss().run),
		run: func(r *lossRig, c *client.Client) error {
			name := tier.Name{Group: r.Running[1].Catalog().KafkaTopic("s.imported").Partitions[0].Group(), Epoch: tier.ImportEpoch, Next: 2}
			return c.GiveUpObject(r.ctx, "s", "imported", 0, name.String(), client.GiveUpOptions{})
		}}
}
