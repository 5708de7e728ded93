package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func startWithTenant(t *testing.T) *cluster {
	c := startWhippet(t, 1)
	root, err := client.Connect(deadline(t), "iggy://iggy:iggy@"+c.nodes[0].Address())
	check(t, err)
	defer root.Close()
	_, err = root.CreateUser(deadline(t), wire.CreateUser{
		Username: "tenant", Password: "secret", Status: wire.UserActive,
		Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ReadStreams: true, SendMessages: true, PollMessages: true}},
	})
	check(t, err)
	return c
}

// librdkafka fills the sockets with more than the quota passes within its timeout.
func TestProducerOverItsQuotaStoresNothingTwice(t *testing.T) {
	const records, size = 5000, 1000
	c := startWithTenant(t)
	c.createTopic(t, "kcat", 1)
	c.tool(t, "", "ConfigCommand --user tenant --alter --add-config producer_byte_rate=70000")
	var lines []string
	for i := range records {
		lines = append(lines, fmt.Sprintf("%0*d", size, i))
	}
	kcat := strings.Fields("kcat -b " + c.brokers + " -X security.protocol=sasl_plaintext -X sasl.mechanism=PLAIN -X sasl.username=tenant" +
		" -X sasl.password=secret -X batch.size=50000 -X socket.timeout.ms=30000 -t kcat")
	run(t, strings.Join(lines, "\n")+"\n", append(kcat, "-P", "-E")...)
	if got := strings.Fields(run(t, "", append(kcat, "-C", "-e")...)); !slices.Equal(got, lines) {
		t.Errorf("received %d records, which are not the %d that were sent", len(got), records)
	}
}

// Java pauses as the throttle time tells it to, and librdkafka does not. Both must be held to the rate, and lose nothing.
func TestQuotasThrottleClients(t *testing.T) {
	const rate, records, size = 100_000, 1000, 1000
	const atLeast = (records*size/rate - 3) * time.Second // the burst and the last request are not waited for
	c := startWithTenant(t)
	c.createTopic(t, "java", 3)
	c.createTopic(t, "kcat", 1)
	c.tool(t, "", fmt.Sprintf("ConfigCommand --user tenant --alter --add-config producer_byte_rate=%d,consumer_byte_rate=%[1]d", rate))
	throttled := func(what string, run func()) {
		began := time.Now()
		run()
		if t.Logf("%s took %v", what, time.Since(began)); time.Since(began) < atLeast {
			t.Errorf("%s was not throttled", what)
		}
	}

	var lines []string
	for i := range records {
		lines = append(lines, fmt.Sprintf("%0*d", size, i))
	}
	kcat := strings.Fields("kcat -b " + c.brokers + " -X security.protocol=sasl_plaintext -X sasl.mechanism=PLAIN -X sasl.username=tenant" +
		" -X sasl.password=secret -X batch.size=50000 -X session.timeout.ms=6000 -X auto.offset.reset=earliest")
	throttled("librdkafka's producer", func() { run(t, strings.Join(lines, "\n")+"\n", append(kcat, "-P", "-t", "kcat")...) })
	throttled("librdkafka's consumer", func() {
		if got := strings.Fields(run(t, "", append(kcat, "-G", "g", "-e", "kcat")...)); !slices.Equal(got, lines) {
			t.Errorf("received %d records, which are not the %d that were sent", len(got), records)
		}
	})

	login := " --command-config " + writeFile(t, "client.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="tenant" password="secret";`)
	common := fmt.Sprintf(" --topic java --print-metrics --num-records %d%s", records, login)
	throttled("Java's producer", func() {
		expect(t, c.tool(t, "", fmt.Sprint("ProducerPerformance --throughput -1 --record-size ", size, common)),
			`produce-throttle-time-max\S*\s*: [1-9]`, `record-retry-total\S*\s*: 0\.0`)
	})
	throttled("Java's consumer", func() {
		expect(t, c.tool(t, "", "ConsumerPerformance --timeout 300000"+common),
			fmt.Sprintf(", %d, ", records), `fetch-throttle-time-max\S*\s*: [1-9]`, `:rebalance-total\S*\s*: 1\.0`)
	})
}
