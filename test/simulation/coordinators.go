package simulation

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// recoverCoordinators applies the remedy to the coordinators that the cluster reports as stopped, if the model allows them to fail. It
// reports whether there were any.
func (w *world) recoverCoordinators() (found bool) {
	if !w.history.MayFail(model.Coordinators) {
		return false
	}
	stopped := map[uint32]bool{}
	_ = w.operate("check the health", func(ctx context.Context, c *client.Client) error { // the next round repeats it
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err != nil {
			return err
		}
		for _, f := range info.Health.Findings {
			var id uint32
			if _, err := fmt.Sscanf(f.Problem, "coordinator %d of Kafka groups and transactions has stopped", &id); err == nil {
				stopped[id] = true
			}
		}
		return nil
	})
	for id := range stopped {
		w.history.AcceptCoordinatorLoss()
		err := w.operate(fmt.Sprint("recover coordinator ", id), func(ctx context.Context, c *client.Client) error {
			_, err := c.RecoverPartition(ctx, "kafka", wire.CoordinatorTopic, id, client.RecoverOptions{Force: true})
			return err
		})
		found = found || err == nil
	}
	return found
}
