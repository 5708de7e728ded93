package broker

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestAnonymousCommands(t *testing.T) {
	t.Parallel()
	allowed := func(q wire.Request) bool {
		_, exists := kafkaCounterpart(new(metadata.Catalog), q)
		return exists
	}
	open := []wire.Code{
		wire.CodePing, wire.CodeLogoutUser, wire.CodeCapabilities, wire.CodeGetClusterMetadata, wire.CodeGetClusterInfo,
		wire.CodeGetKafkaTopics, wire.CodeIdentifyTopic, wire.CodeConfigureKafkaTopic, wire.CodeDeleteTopic, wire.CodeCreatePartitions,
		wire.CodeSendMessages, wire.CodeDeleteRecords, wire.CodeDescribeKafkaGroups, wire.CodeSeekKafkaGroup, wire.CodeRemoveKafkaGroup,
		wire.CodeListACLs, wire.CodeCreateACLs, wire.CodeDeleteACLs,
	}
	for code := range wire.Code(1 << 16) {
		if q, known := wire.NewRequest(code); known && allowed(q) != slices.Contains(open, code) {
			t.Errorf("an empty %v is allowed: %t", code, allowed(q))
		}
	}
	other, console := wire.SingleConsumer(wire.Name("billing")), wire.SingleConsumer(wire.Name(ConsoleConsumer))
	group := wire.Consumer{Kind: wire.ConsumerGroup, ID: console.ID}
	for q, want := range map[wire.Request]bool{
		&wire.PollMessages{Consumer: other, Strategy: wire.FromFirst()}:                           true,
		&wire.PollMessages{Consumer: other, Strategy: wire.FromNext()}:                            false,
		&wire.PollMessages{Consumer: group, Strategy: wire.FromFirst()}:                           false,
		&wire.AwaitMessages{PollMessages: wire.PollMessages{Consumer: console}}:                   true,
		&wire.AwaitMessages{PollMessages: wire.PollMessages{Consumer: console, AutoCommit: true}}: false,
		&wire.GetConsumerOffset{Consumer: console}:                                                true,
		&wire.GetConsumerOffset{Consumer: other}:                                                  false,
		&wire.GetClusterInfo{Health: true}:                                                        false,
		&wire.GetClusterInfo{Node: "a"}:                                                           false,
		&wire.ConfigureKafkaTopic{Options: make(wire.Options, 1)}:                                 false,
		&wire.GetPin{Object: wire.Object{Kind: wire.ObjectKafkaGroup}}:                            true,
		&wire.GetPin{Object: wire.Object{Kind: wire.ObjectUser}}:                                  false,
	} {
		if allowed(q) != want {
			t.Errorf("%T %+[1]v is allowed: %t", q, !want)
		}
	}
}

// Otherwise the ACLs of a missing topic would differ from those of an existing one, and a denial would reveal which it is.
func TestMissingTopicIsAuthorizedByTheNameThatItWouldGet(t *testing.T) {
	t.Parallel()
	for names, want := range map[[2]string]string{{"shop", "new orders"}: "shop.new_orders", {metadata.KafkaStream, "orders"}: "orders"} {
		if got := kafkaNameOf(new(metadata.Catalog), wire.Name(names[0]), wire.Name(names[1])); !slices.Equal(got, []string{want}) {
			t.Errorf("%q: got %q, want %q", names, got, want)
		}
	}
}
