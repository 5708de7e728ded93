package console

import "github.com/twmb/franz-go/pkg/kgo"

// enableTiering tiers a topic that has a sealed segment, and views the warnings of a store in trouble.
func (u *kafkaUser) enableTiering() {
	_, err := u.admin.CreateTopic(u.t.Context(), 1, 1, map[string]*string{"segment.bytes": new("1048576"), "retention.ms": new("86400000")},
		"archive")
	u.check(err)
	producer := u.kafkaClient(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2<<20))
	for _, size := range []int{1 << 20, 1} {
		u.check(producer.ProduceSync(u.t.Context(), &kgo.Record{Topic: "archive", Value: make([]byte, size)}).FirstErr())
	}
	u.refresh()
	u.click("Topics")
	u.click("archive")
	u.click("Tiering")
	u.says("This topic is not tiered.")
	u.offers("Produce record")
	u.click("Tiering configs")
	u.click("Edit remote.storage.enable")
	u.choose("Value", "true")
	u.click("Save")
	u.setConfig("local.retention.ms", "2d")
	u.says("must not exceed retention.ms")
	u.fill("Value", "12h")
	u.click("Save")
	u.setConfig("local.retention.bytes", "1 B")
	for _, limit := range []string{"local.retention.ms", "local.retention.bytes"} { // the form accepts its own formatting
		u.click("Edit " + limit)
		u.click("Save")
	}
	u.click("Edit remote.storage.enable")
	u.choose("Value", "false")
	u.click("Save")
	u.says("off deletes the offloaded messages")
	u.click("Cancel")
	u.click("Tiering")
	u.says("Local retention time: 12h.")
	u.cells("0", "Up to date", "0", "1", "1", "2")
	u.shots("tiering")
}
