package kafka

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestShareGroupTools(t *testing.T) {
	c := startWhippet(t, 3)
	groups := func(args string) string { return c.tool(t, "", "consumer.group.ShareGroupCommand "+args) }
	configs := func(args string) string { return c.tool(t, "", "ConfigCommand "+args) }
	c.createTopic(t, "jobs", 1)
	sent := numbered("job-%d", 0, 20)
	c.produce(t, "jobs", sent...)
	configs("--alter --group g --add-config share.auto.offset.reset=earliest")
	expect(t, configs("--describe --entity-type groups"), `share.auto.offset.reset=earliest .*DYNAMIC_GROUP_CONFIG`)

	c.nodes[c.leader(t, "jobs")].Kill()
	consumer := launch(t, "consumer", java(t, "kafka", "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
		"--bootstrap-server", c.brokers, "--group", "g", "--topic", "jobs")...)
	awaitJobs := func() {
		eventually(t, "the jobs", func(context.Context) error {
			if failIfEnded(t, consumer); !strings.Contains(readLog(t, "consumer"), strings.Join(sent, "\n")) {
				return errors.New("some are missing")
			}
			return nil
		})
	}
	awaitJobs()
	run(t, "", c.cli("topic", "purge", jobsStream, "jobs")...)
	sent = numbered("later-%d", 0, 20)
	run(t, strings.Join(sent, "\n"), "kcat", "-b", c.brokers, "-P", "-t", "jobs")
	awaitJobs()
	expect(t, groups("--list --state"), `g +Stable`)
	expect(t, groups("--describe --group g --members"), `console-share-consumer .*jobs:0`)
	check(t, consumer.Stop(t.Context(), waitLimit(t)))
	expect(t, c.tool(t, "", "GroupsCommand --list"), `g +Share +share`)
	expect(t, groups("--describe --group g"), `g +jobs +0 +20 +0\b`)

	groups("--reset-offsets --group g --topic jobs --to-earliest --execute")
	expect(t, groups("--describe --group g"), `g +jobs +0 +0 +20\b`)
	expect(t, c.tool(t, "", "ShareConsumerPerformance --group g --topic jobs --num-records 20 --timeout 120000"), `, 20, `)
	expect(t, groups("--delete-offsets --group g --topic jobs"), `jobs +Successful`)
	expect(t, groups("--delete --group g"), `was successful`)
}

// TestShareGroupETL passes records through two share groups whose members come and go. One node is killed meanwhile.
func TestShareGroupFranzGoSuite(t *testing.T) {
	c := startWhippet(t, 3)
	out := run(t, "", c.franzSuite(t, "TestShareGroupAckOnClose", "TestShareGroupOffsetsAdmin")...)
	expect(t, out, `--- PASS: TestShareGroupAckOnClose `, `--- PASS: TestShareGroupOffsetsAdmin `)

	suite := launch(t, "suite", c.franzSuite(t, "TestShareGroupETL")...)
	eventually(t, "the first deliveries", func(context.Context) error {
		if failIfEnded(t, suite); !strings.Contains(readLog(t, "suite"), "phase 1a done") {
			return errors.New("the first consumer is still running")
		}
		return nil
	})
	c.nodes[1].Kill()
	failIfEnded(t, suite)
	c.restart(t, 1)
	check(t, awaitExit(t, suite))
	expect(t, readLog(t, "suite"), `--- PASS: TestShareGroupETL `)
}
