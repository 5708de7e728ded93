package source

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// WhippetCatalog returns the catalog of a source that is a Whippet, in the format of a backup. It returns nil for Iggy.
func (r *Reader) WhippetCatalog(ctx context.Context) ([]byte, error) {
	if r.Protocol012() { // a Whippet would have accepted the older protocol
		return nil, nil
	}
	reply, err := r.read(ctx, nil, requestOf(&wire.ExportCatalog{}))
	if lacksCommand(err) || err == nil && len(reply) == 0 {
		return nil, nil
	}
	var exported wire.CatalogExport
	if err == nil {
		err = exported.Decode(reply)
	}
	return slices.Clone(exported.Catalog), err
}

// KafkaGroups lists the Kafka groups of a source that is a Whippet. The list is incomplete if its release cannot list them.
func (r *Reader) KafkaGroups(ctx context.Context) (groups wire.KafkaGroups, err error) {
	reply, err := r.read(ctx, nil, requestOf(&wire.DescribeKafkaGroups{}))
	if lacksCommand(err) {
		return wire.KafkaGroups{Incomplete: true}, nil
	}
	if err == nil {
		err = groups.Decode(slices.Clone(reply))
	}
	return groups, err
}

func lacksCommand(err error) bool {
	return errors.Is(err, wire.ErrInvalidCommand) || errors.Is(err, wire.ErrFeatureUnavailable)
}
