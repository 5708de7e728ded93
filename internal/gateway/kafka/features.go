package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// features are the levels of Kafka's features. Clients choose their protocols by them.
var features = []struct {
	name  string
	level int16
}{
	{"transaction.version", 2}, // no add requests, and a new epoch for each transaction (KIP-890)
	{"group.version", 1},
	{"share.version", 1},
	// Consoles derive Kafka's version from this one, and find none if the level is newer than they are. 25 is that of Kafka 4.0.
	{"metadata.version", 25},
}

// announceFeatures gives the features the cluster version as their epoch. Clients use those of the node with the highest.
func announceFeatures(resp *kmsg.ApiVersionsResponse, cat *metadata.Catalog) {
	for _, f := range features {
		resp.SupportedFeatures = append(resp.SupportedFeatures,
			kmsg.ApiVersionsResponseSupportedFeature{Name: f.name, MinVersion: f.level, MaxVersion: f.level})
		resp.FinalizedFeatures = append(resp.FinalizedFeatures,
			kmsg.ApiVersionsResponseFinalizedFeature{Name: f.name, MinVersionLevel: f.level, MaxVersionLevel: f.level})
	}
	resp.FinalizedFeaturesEpoch = int64(cat.Version())
}
