package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// features are the levels of Kafka's features, each from a cluster version on. Clients choose their protocols by them.
var features = []struct {
	name  string
	level int16
	since metadata.Feature
}{
	{"transaction.version", 2, metadata.Transactions}, // no add requests, and a new epoch for each transaction (KIP-890)
	{"group.version", 1, metadata.ConsumerProtocol},
	{"share.version", 1, metadata.ShareGroups},
	// Consoles derive Kafka's version from this one, and find none if the level is newer than they are. 25 is that of Kafka 4.0.
	{"metadata.version", 25, metadata.ConsumerProtocol},
}

// announceFeatures gives the features the cluster version as their epoch. Clients use those of the node with the highest.
func announceFeatures(resp *kmsg.ApiVersionsResponse, cat *metadata.Catalog) {
	for _, f := range features {
		if cat.Supports(f.since) {
			resp.SupportedFeatures = append(resp.SupportedFeatures,
				kmsg.ApiVersionsResponseSupportedFeature{Name: f.name, MinVersion: f.level, MaxVersion: f.level})
			resp.FinalizedFeatures = append(resp.FinalizedFeatures,
				kmsg.ApiVersionsResponseFinalizedFeature{Name: f.name, MinVersionLevel: f.level, MaxVersionLevel: f.level})
			resp.FinalizedFeaturesEpoch = int64(cat.Version())
		}
	}
}

// checkFeature returns refusal until all nodes support a feature. That error is final, so the node first catches up with the metadata.
func checkFeature(access *broker.Access, f metadata.Feature, refusal error) error {
	if access.Catalog.Supports(f) {
		return nil
	}
	switch current := access.SyncCatalog(); {
	case access.Catalog.Supports(f):
		return nil
	case !current:
		return coordinator.ErrUnavailable
	}
	return refusal
}
