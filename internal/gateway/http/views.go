package http

import "github.com/whippetmq/whippet/internal/node/broker"

// Shapes of replies that clients of the protocol do not ask for; package schema has the others.

// each views the elements of a list, which is never null.
func each[T, V any](list []T, view func(*T) V) []V {
	out := make([]V, len(list))
	for i := range list {
		out[i] = view(&list[i])
	}
	return out
}

type readiness struct {
	Ready      bool             `json:"ready"`
	Metadata   broker.Condition `json:"metadata"`
	Partitions int              `json:"partitions"`
	Unfit      int              `json:"unfit"`
	First      []unfit          `json:"first_unfit"`

	Coordinators broker.Condition `json:"coordinators,omitempty"`
	ObjectStore  broker.Condition `json:"object_store,omitempty"`
	DiskFull     bool             `json:"disk_full,omitempty"`
}

type unfit struct {
	Stream    uint32           `json:"stream_id"`
	Topic     uint32           `json:"topic_id"`
	Partition uint32           `json:"partition_id"`
	Condition broker.Condition `json:"condition"`
}

func viewReadiness(r broker.Readiness) any {
	v := readiness{r.Ready, r.Metadata, r.Partitions, r.Unhealthy, make([]unfit, 0, len(r.First)), r.Coordinators, r.ObjectStore, r.DiskFull}
	for _, u := range r.First {
		v.First = append(v.First, unfit(u))
	}
	return v
}
