package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// testbed is a cluster with TLS and its topic.
type testbed struct {
	*cluster

	options *productionRun
	topic   string
	exited  time.Duration // CPU time of the nodes that have stopped
}

// open starts the cluster and connects the clients. The caller must call close, also after an error.
func (d *testbed) open(ctx context.Context, system string) error {
	p := d.options
	dir, err := os.MkdirTemp(p.dir, system+"-")
	if err != nil {
		return err
	}
	secure, err := newSecurity(dir)
	if err != nil {
		return err
	}
	if system == "kafka" {
		d.cluster, err = newKafkaCluster(ctx, p.kafka, dir, productionNodes, secure.kafka, p.caching.kafkaSettings())
	} else {
		d.cluster, err = newWhippetCluster(ctx, p.program, dir, p.profiles, productionNodes, secure.whippet, p.caching.whippetSettings("whippet"))
	}
	if err != nil {
		return err
	}
	d.tls = secure.client
	starting, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	if err := d.start(starting); err != nil {
		return err
	}
	if d.topic, err = d.createTopic(starting, productionPartitions, nil); err != nil {
		return err
	}
	for _, jvm := range []*javaTools{&p.tail, &p.replayer} {
		if _, err := d.tell(ctx, jvm, "configure", strings.Join(d.addresses, ","), secure.certFile, d.topic, p.payloadFile()); err != nil {
			return err
		}
	}
	_, err = d.tell(ctx, &p.tail, "connect")
	return err
}

func (d *testbed) close(ctx context.Context) {
	if tail := &d.options.tail; tail.jvm != nil {
		_, _ = d.tell(ctx, tail, "disconnect") // a failure ends the JVM
	}
	if d.cluster != nil {
		d.stop(d.options.profiles != "" && d.name != "Kafka")
		_ = os.RemoveAll(d.dir) // a failure shows when the parent is removed
	}
}

// restart shuts a node down gracefully, starts it, and waits until all replicas are in sync.
func (d *testbed) restart(ctx context.Context, node int) error {
	ctx, cancel := context.WithTimeout(ctx, d.options.timeout)
	defer cancel()
	old := d.processes[node]
	defer context.AfterFunc(ctx, func() { _ = old.cmd.Process.Kill() })() // it may have exited
	d.processes[node] = nil
	if err := errors.Join(old.stop(), ctx.Err()); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	d.exited += old.cmd.ProcessState.UserTime() + old.cmd.ProcessState.SystemTime()
	return d.launch(ctx, func() error {
		return errors.Join(pause(ctx, 250*time.Millisecond), d.checkInSync(ctx)) // asking more often would add to the load
	})
}

// checkInSync fails unless every node reports every replica as in sync, including those of internal topics.
func (d *testbed) checkInSync(ctx context.Context) error {
	for node, broker := range d.control.SeedBrokers() {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
		if err != nil {
			return err
		}
		if len(m.Topics) == 0 {
			return fmt.Errorf("node %d lists no topic", node)
		}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				if len(p.ISR) < productionNodes {
					return fmt.Errorf("node %d reports the in-sync replicas %v for partition %d of %s", node, p.ISR, p.Partition, *t.Topic)
				}
			}
		}
	}
	return nil
}
