package broker

import "github.com/whippetmq/whippet/internal/state/metadata"

// Options returns what gateways add to the stored options of streams and topics.
func (b *Broker) Options() metadata.OptionView {
	return metadata.OptionView{Replicas: b.cfg.Metadata.Replicas(), Topics: b.cfg.Metadata.Catalog(), Encrypted: b.cfg.Encrypted}
}
