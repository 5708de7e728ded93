package lookup

import (
	"context"
	"errors"
	"strconv"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// partialView is a stream or a topic in a list whose statistics are incomplete.
type partialView struct {
	ID       uint32  `json:"id"`
	Name     string  `json:"name"`
	Messages *uint64 `json:"messages_count"` // nil = unknown
}

func viewPartial(id uint32, name string, topics ...wire.TopicActivity) partialView {
	var messages uint64
	for _, t := range topics {
		if !t.Readable {
			return partialView{id, name, nil}
		}
		messages += t.Messages
	}
	return partialView{id, name, &messages}
}

// ListDespiteLoss prints the streams, or the topics of a stream, if their list has failed with cause because a partition is lost. Iggy's
// replies cannot mark a count as unknown, but the topic activity can.
func ListDespiteLoss(inv *core.Invocation, conn *client.Client, cause error, stream *core.Ident, list bool) {
	if !errors.Is(cause, wire.ErrCannotReadMessage) {
		return
	}
	streams, err := conn.TopicActivity(inv.Ctx)
	if err != nil {
		return // the caller reports the cause
	}
	sheet, views := output.Sheet{Header: []string{"ID", "Name", "Messages"}, List: list}, []partialView{}
	for _, s := range streams {
		if stream == nil {
			views = append(views, viewPartial(s.ID, s.Name, s.Topics...))
		} else if namesStream(*stream, s) {
			for _, t := range s.Topics {
				views = append(views, viewPartial(t.ID, t.Name, t))
			}
		}
	}
	for _, v := range views {
		messages := "unknown"
		if v.Messages != nil {
			messages = strconv.FormatUint(*v.Messages, 10)
		}
		sheet.Rows = append(sheet.Rows, []string{strconv.FormatUint(uint64(v.ID), 10), v.Name, messages})
	}
	sheet.Doc = views
	inv.Out.Sheet(sheet)
}

// TopicsDespiteLoss returns the topics of a stream, or of all streams if none is named, without asking for their statistics.
func TopicsDespiteLoss(ctx context.Context, conn *client.Client, stream core.Ident) (topics []core.TopicArgs, err error) {
	streams, err := conn.TopicActivity(ctx)
	for _, s := range streams {
		if stream.Typed == "" || namesStream(stream, s) {
			for _, t := range s.Topics {
				topics = append(topics, core.TopicArgs{StreamArg: core.StreamArg{Stream: core.Named(s.Name)}, Topic: core.Named(t.Name)})
			}
		}
	}
	return topics, err
}

func namesStream(arg core.Ident, s wire.StreamActivity) bool {
	return arg.Identifier == wire.ID(s.ID) || arg.Identifier == wire.Name(s.Name)
}
