package groupcmd

import (
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

// readerView is a consumer or group, and how far it is behind in all partitions.
type readerView struct {
	Kind     string  `json:"kind"`
	ID       uint32  `json:"id"`
	Name     string  `json:"name,omitempty"`
	Members  uint32  `json:"members_count"`
	Messages uint64  `json:"lag_messages"`
	Seconds  float64 `json:"lag_seconds"`
	// LagUnknown means that a Kafka group has no committed offset. Messages and Seconds are then 0.
	LagUnknown bool `json:"lag_unknown,omitempty"`
	// Left means that a Kafka group has members, none of which subscribes to the topic. Messages and Seconds are then 0.
	Left bool `json:"left,omitempty"`

	waiting uint64 // the same in microseconds
}

func viewReader(r *core.Reader) readerView {
	v := readerView{Kind: render.KindText(r.Kind), ID: r.NumericID, Name: r.Name, Members: r.Members}
	v.Messages, v.waiting = r.Behind()
	v.Seconds = float64(v.waiting) / 1e6
	v.LagUnknown = len(r.Lags) > 0 && !slices.ContainsFunc(r.Lags, func(l wire.Lag) bool { return l.Known() })
	v.Left = slices.ContainsFunc(r.Lags, func(l wire.Lag) bool { return l.Left })
	return v
}

// lagCells writes the lag and its time.
func (v *readerView) lagCells() (lag, lagTime string) {
	if v.LagUnknown {
		return "unknown", "unknown"
	}
	return strconv.FormatUint(v.Messages, 10), render.Waited(v.waiting)
}

type lagView struct {
	Partition uint32  `json:"partition_id"`
	Member    *uint32 `json:"member_id"`
	Next      uint64  `json:"next_offset"`
	End       uint64  `json:"end_offset"`
	Messages  uint64  `json:"lag_messages"`
	Seconds   float64 `json:"lag_seconds"`
	// LagUnknown is that of readerView. Next is then End.
	LagUnknown bool `json:"lag_unknown,omitempty"`
}

func viewLag(l wire.Lag) lagView {
	return lagView{
		Partition: l.PartitionID, Next: l.Next, End: l.End, Messages: l.Messages(), Seconds: float64(l.Waiting) / 1e6, LagUnknown: !l.Known(),
	}
}

type readerDetailsView struct {
	readerView
	Partitions []lagView `json:"partitions"`
}

// resetView reports the offset at which a consumer continues.
type resetView struct {
	Reset      bool              `json:"reset"`
	Partitions []render.NextView `json:"partitions"`
}

type offsetView struct {
	Partition     uint32 `json:"partition_id"`
	CurrentOffset uint64 `json:"current_offset"`
	StoredOffset  uint64 `json:"stored_offset"`
}

type groupView struct {
	ID         *uint32 `json:"id"` // null for a Kafka group
	Name       string  `json:"name"`
	Partitions uint32  `json:"partitions_count"`
	Members    uint32  `json:"members_count"`
	Kind       string  `json:"kind,omitempty"` // only of a Kafka group
}

func viewGroup(g wire.Group) groupView {
	return groupView{ID: &g.ID, Name: g.Name, Partitions: g.PartitionsCount, Members: g.MembersCount}
}

type memberView struct {
	ID         uint32   `json:"id"`
	Count      uint32   `json:"partitions_count"`
	Partitions []uint32 `json:"partitions"`
}

type groupDetailsView struct {
	groupView
	Members []memberView `json:"members"`
}

func viewGroupDetails(g *wire.GroupDetails) groupDetailsView {
	v := groupDetailsView{groupView: viewGroup(g.Group), Members: []memberView{}}
	for _, m := range g.Members {
		v.Members = append(v.Members, memberView{ID: m.ID, Count: uint32(len(m.Partitions)), Partitions: append([]uint32{}, m.Partitions...)})
	}
	return v
}
