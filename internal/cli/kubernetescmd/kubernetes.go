package kubernetescmd

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/cli/applycmd"
	"github.com/whippetmq/whippet/internal/cli/clustercmd"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/kubernetes"
	"github.com/whippetmq/whippet/wire"
)

// Cmd has the commands of the Helm chart's jobs. Helm runs the jobs of an old revision again in a rollback.
type Cmd struct {
	Check kubernetesCheckCmd `cmd:"" name:"check" help:"Wait until all nodes are ready, unless there are no pods yet."`
	Drain kubernetesDrainCmd `cmd:"" name:"drain" help:"Remove the nodes whose pods are about to be deleted."`
	Zone  kubernetesZoneCmd  `cmd:"" name:"zone" help:"Write a machine's zone to a file of variables."`
	Apply kubernetesApplyCmd `cmd:"" name:"apply" help:"Wait for the cluster, and apply a file."`
	Parse kubernetesParseCmd `cmd:"" name:"parse" help:"Check the file of apply without a cluster."`
	Test  kubernetesTestCmd  `cmd:"" name:"test" help:"Write a record to a temporary topic, and read it back."`
}

// rotationRetry is the pause after a refused password.
const rotationRetry = 3 * time.Second

// connectDuringRotation tries for at most limit. A job has the Secret's new password at once, and the nodes only when a kubelet has
// updated their file.
func connectDuringRotation(inv *core.Invocation, limit time.Duration) (*client.Client, error) {
	deadline := time.Now().Add(limit)
	for {
		inv.AwaitServer = time.Until(deadline)
		conn, err := inv.Connect()
		if !errors.Is(err, wire.ErrInvalidCredentials) {
			return conn, err
		}
		if time.Until(deadline) < rotationRetry || !clock.Sleep(inv.Ctx, rotationRetry) {
			return nil, fmt.Errorf("the cluster refuses the Secret's root password after %v (%v): "+
				"put the password that currently works into the Secret", limit, err)
		}
	}
}

// podsFlag names the DNS records of the pods.
type podsFlag struct {
	Service string `name:"service" required:"" placeholder:"NAME" help:"DNS name of the pods' headless Service."`
}

func (f podsFlag) pods(inv *core.Invocation) ([]string, error) {
	if inv.ListPods != nil {
		return inv.ListPods()
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, time.Minute)
	defer cancel()
	return kubernetes.Pods(ctx, f.Service)
}

type kubernetesCheckCmd struct {
	podsFlag `embed:""`
	Limit    time.Duration `name:"limit" default:"2m" placeholder:"DURATION" help:"Fail after this long. Default: ${default}."`
}

// Run succeeds without pods, because some tools run the hooks of an upgrade before the first installation too.
func (c *kubernetesCheckCmd) Run(inv *core.Invocation) error {
	pods, err := c.pods(inv)
	if err != nil {
		return err
	}
	if len(pods) == 0 {
		inv.Out.Line("No pod is running, so the upgrade cannot interrupt one.")
		return nil
	}
	began := time.Now()
	conn, err := connectDuringRotation(inv, c.Limit)
	if err == nil {
		_, err = clustercmd.AwaitReadyNodes(inv, conn, began, c.Limit)
	}
	if err != nil {
		return fmt.Errorf(`%w. Nothing was changed. If the last upgrade caused this, find the last good revision with "helm history", `+
			`and name it in "helm rollback RELEASE REVISION". `+
			"To upgrade regardless, set upgradeCheck.enabled=false", err)
	}
	inv.Out.Line("All nodes are ready.")
	return nil
}

type kubernetesZoneCmd struct {
	Machine string `arg:"" name:"machine" help:"Name of the machine."`
	Label   string `arg:"" name:"label" help:"The label that has its zone."`
	File    string `arg:"" name:"file" help:"The file to write."`
}

// Run writes a file for WHIPPET_ENV_PATH. A label's value needs no quoting.
func (c *kubernetesZoneCmd) Run(inv *core.Invocation) error {
	api, err := kubernetes.InPod(inv.Getenv, kubernetes.CredentialsDir)
	if err != nil {
		return err
	}
	zone, err := api.MachineLabel(inv.Ctx, c.Machine, c.Label)
	if err != nil {
		return err
	}
	return os.WriteFile(c.File, []byte("IGGY_NODE_ZONE="+zone+"\n"), 0o644)
}

type kubernetesParseCmd struct {
	File string `arg:"" name:"file" help:"The file of apply."`
}

// Run precedes an upgrade. After it, a failure would make Helm record, or even roll back, a release that has already taken effect.
func (c *kubernetesParseCmd) Run(inv *core.Invocation) error {
	_, err := (&applycmd.Cmd{File: c.File}).Load(inv)
	if err != nil {
		return core.NothingChanged(err)
	}
	inv.Out.Line("The file is well-formed.")
	return nil
}

type kubernetesApplyCmd struct {
	Apply applycmd.Cmd  `embed:""`
	Nodes int           `name:"nodes" placeholder:"N" help:"Wait until the cluster has this many members."`
	Limit time.Duration `name:"limit" default:"5m" placeholder:"DURATION" help:"How long to wait for the cluster. Default: ${default}."`
}

// Run waits because the job starts together with the pods. It needs only a quorum, so it also works while a node is down.
func (c *kubernetesApplyCmd) Run(inv *core.Invocation) error {
	file, err := c.Apply.Load(inv)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(c.Limit)
	conn, err := connectDuringRotation(inv, c.Limit)
	if err != nil {
		return err
	}
	if err := c.awaitMembers(inv.Ctx, conn, deadline); err != nil {
		return core.NothingChanged(err)
	}
	return c.Apply.Apply(inv, file)
}

// awaitMembers keeps the job from overtaking a scale-up, before which topics would get too few replicas.
func (c *kubernetesApplyCmd) awaitMembers(ctx context.Context, conn *client.Client, deadline time.Time) error {
	if c.Nodes <= 1 {
		return nil
	}
	for {
		err := c.checkMembers(ctx, conn)
		switch {
		case err == nil:
			return nil
		case !time.Now().Before(deadline):
			return fmt.Errorf("timed out after %v: %w", c.Limit, err)
		case !clock.Sleep(ctx, core.WatchEvery):
			return ctx.Err()
		}
	}
}

func (c *kubernetesApplyCmd) checkMembers(ctx context.Context, conn *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, core.StatusLimit)
	defer cancel()
	placement, err := conn.Placement(ctx)
	if err != nil {
		return core.Failed(err, "count the nodes")
	}
	active := 0
	for _, n := range placement.Nodes {
		if n.State == "active" { // a joining or draining node gets no replicas
			active++
		}
	}
	if active < c.Nodes {
		return fmt.Errorf("only %d of %d nodes are active members of the cluster", active, c.Nodes)
	}
	return nil
}

type kubernetesTestCmd struct {
	Limit time.Duration `name:"limit" default:"2m" placeholder:"DURATION" help:"How long to try to log in. Default: ${default}."`
}

// Run uses a stream of its own, and deletes it.
func (c *kubernetesTestCmd) Run(inv *core.Invocation) error {
	conn, err := connectDuringRotation(inv, c.Limit)
	if err != nil {
		return err
	}
	stream := "helm-test-" + strings.ToLower(rand.Text()[:8])
	_, err = conn.CreateStream(inv.Ctx, stream)
	if err != nil {
		return core.Failed(err, "create the stream %s", stream)
	}
	err = writeAndRead(inv.Ctx, conn, stream)
	cleanup := conn.DeleteStream(context.WithoutCancel(inv.Ctx), stream)
	if cleanup != nil {
		return errors.Join(err, core.Failed(cleanup, "delete the stream %s", stream))
	}
	if err == nil {
		inv.Out.Line("Wrote a record, and read it back.")
	}
	return err
}

func writeAndRead(ctx context.Context, conn *client.Client, stream string) error {
	const topic = "records"
	_, err := conn.CreateTopic(ctx, stream, topic, client.TopicConfig{Partitions: 1})
	if err != nil {
		return core.Failed(err, "create a topic")
	}
	payload := []byte(rand.Text())
	_, err = conn.Send(ctx, stream, topic, wire.PartitionID(0), client.Message{Payload: payload})
	if err != nil {
		return core.Failed(err, "write a record")
	}
	polled, err := conn.Poll(ctx, client.PollRequest{Stream: stream, Topic: topic, Strategy: wire.FromFirst()})
	if err != nil {
		return core.Failed(err, "read the record")
	}
	defer polled.Release()
	for m := range polled.Messages() {
		if bytes.Equal(m.Payload, payload) {
			return nil
		}
	}
	return errors.New("the record was acknowledged, but reading does not return it")
}
