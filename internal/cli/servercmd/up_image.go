package servercmd

import (
	"log/slog"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/server"
)

// runInImage runs one node in this process, so that the container has its log and ends with it.
func (c *UpCmd) runInImage(inv *core.Invocation) error {
	if c.Asked != nil && *c.Asked != 1 {
		return core.BadUsage("--nodes is %d, but a container runs one node: use Whippet's compose.yaml for a cluster", *c.Asked)
	}
	if err := c.removeReadyFile(); err != nil {
		return err
	}
	if c.WithRegistry {
		c.registryPorts = []int{localnode.DefaultRegistryPort}
	}
	up, err := c.load(inv, localnode.DefaultKafkaPort)
	if err != nil {
		return err
	}
	cfg := up.Config
	cfg.Cluster.WriteCaching = cfg.Cluster.WriteCaching || c.WriteCaching
	if err := checkDataDir(cfg); err != nil {
		return err
	}
	for name, dir := range map[string]*string{"mirrors": &cfg.Mirror.ProfilesDir, "tiered": &cfg.Tiered.Location} {
		if *dir == "" {
			if *dir, err = makeSubdirectory(cfg.Path, name); err != nil {
				return err
			}
		}
	}
	server.TuneRuntime()
	up.Report.Log(slog.New(server.LogHandler(cfg, inv.Stdout)))
	return serve(inv, cfg, func(info NodeInfo) error {
		if err := c.announce(inv, up, &info, func(NodeInfo) {}); err != nil {
			return err
		}
		inv.Out.Done(ReadyDocument{Nodes: []NodeInfo{info}}, "Whippet is running.\n\n%s\n\nData is in %s.",
			c.entrances(up, info), info.Data)
		return nil
	})
}
