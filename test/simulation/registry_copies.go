package simulation

import (
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// The copies of the registry.
const restoredRegistry, rebuiltRegistry, standbyRegistry = "the restored registry", "the rebuilt registry", "the standby registry"

const lackedNewestID = "it lacked the newest id"

// schemaUploadLimit allows a minute until the registry tiers its topic, and one until a segment is sealed.
const schemaUploadLimit = 2*time.Minute + offloadLimit

// verifyRegistryCopy checks a standalone node that must have all ids from before a time. It must reuse none of those that it lacks.
func (w *world) verifyRegistryCopy(name string, n *node, asOf model.Time) {
	if w.registry == nil {
		return
	}
	c := w.newRegistryClient(w.ctx, name, w.dialer(clientHost))
	defer c.close()
	c.copiedAt = asOf
	if c.verify(n, asOf) {
		w.rec.saw(name + ": " + lackedNewestID)
	}
}

// awaitSchemaUpload waits until the object store has the registry's topic, and returns the time up to which it is complete.
func (w *world) awaitSchemaUpload() model.Time {
	if w.registry == nil || w.registry.MayHaveLost() {
		return 0
	}
	c, began := w.newClient(w.reachable()...), w.now()
	defer w.closeClient(c)
	if why := w.await(schemaUploadLimit, func() string {
		var status wire.TieredPartition
		why := w.describeLocal(c, model.SchemaLog, &status)
		if status.Known && status.UploadedEnd == status.End {
			return ""
		}
		sleep(w.ctx, 5*time.Second)
		return why
	}); why != "" {
		w.fail(model.TieringProgress, "%v is not uploaded: %s", model.SchemaLog, why)
	}
	return began
}

// failOverRegistry mirrors the registry's topic to a standalone node, and fails over once the mirror has fallen behind. Until then, the
// standby must not report an id as unknown.
func failOverRegistry(s *step) bool {
	if s.usesTLS() || s.registry.hasStandby.Swap(true) { // a mirror does not trust self-signed certificates
		return false
	}
	n := s.newNode(maxNodes + 1)
	settings, hosts := wire.MirrorSettings{Name: mirrorName, Profile: mirrorName, Topics: model.SchemaLog.Topic}, ""
	settings.Configs = map[string]string{"retention.ms": "1000"} // it must not delete schemas
	for i := range maxNodes {
		hosts += fmt.Sprintf("%q,", address(nodeHost(i), kafkaPort))
	}
	for _, source := range s.reachable() {
		settings.Bootstrap = append(settings.Bootstrap, address(source.host, kafkaPort))
	}
	_ = n.disk.MkdirAll(profilesDir) // nothing fails in memory
	_ = vfs.ReplaceFile(n.disk, profilesDir+"/"+mirrorName+".toml", []byte("hosts = ["+hosts+"]\n"))
	n.start()
	defer func() { n.stop() }() // never released: the node stays down
	admin := s.newClientWith([]*node{n}, client.WithAddresses(address(n.host, clientPort)))
	defer s.closeClient(admin)
	operate := func(what string, command func(context.Context, *client.Client) error) bool {
		err := s.call(s.ctx, standbyRegistry, what, connected(admin, command))
		s.log(n.name, "%s: %v", what, err)
		return err == nil
	}
	if !operate("create the mirror", func(ctx context.Context, c *client.Client) error { return c.CreateMirror(ctx, settings) }) {
		return false
	}
	c := s.newRegistryClient(s.ctx, standbyRegistry, s.dialer(clientHost))
	defer c.close()
	var copied model.Time
	readNewest := func() {
		if ids, asked := s.registry.IDs(), s.now(); c.lookUp(n, ids[len(ids)-1], asked) == nil {
			copied = asked
		}
	}
	readNewest()
	for end := s.now() + s.Lasts.duration(); s.now() < end && s.sleepUntil(s.troubleOver, writeInterval); {
		readNewest()
	}
	pause := func(ctx context.Context, c *client.Client) error { return c.PauseMirror(ctx, mirrorName) }
	if copied == 0 || !operate("pause the mirror", pause) {
		return false
	}
	sleep(s.ctx, 4*writeInterval)
	readNewest()
	if !operate("fail over", func(ctx context.Context, c *client.Client) error {
		_, err := c.FailOverMirror(ctx, mirrorName)
		return err
	}) {
		return false
	}
	s.verifyRegistryCopy(standbyRegistry, n, copied-1) // a later id may have been acknowledged at the same instant
	return true
}
