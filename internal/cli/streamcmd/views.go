package streamcmd

import (
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

type streamView struct {
	ID        uint32         `json:"id"`
	CreatedAt uint64         `json:"created_at"`
	Name      string         `json:"name"`
	Size      uint64         `json:"size"`
	Messages  uint64         `json:"messages_count"`
	Topics    uint32         `json:"topics_count"`
	Options   map[string]any `json:"options,omitempty"`
}

func viewStream(s wire.Stream) streamView {
	return streamView{
		ID: s.ID, CreatedAt: s.CreatedAt, Name: s.Name, Size: s.SizeBytes, Messages: s.MessagesCount,
		Topics: s.TopicsCount, Options: render.OptionsOf(s.Options),
	}
}

type streamDetailsView struct {
	streamView
	Topics []render.TopicView `json:"topics"`
}

func viewStreamDetails(s *wire.StreamDetails) streamDetailsView {
	v := streamDetailsView{streamView: viewStream(s.Stream), Topics: []render.TopicView{}}
	for _, t := range s.Topics {
		v.Topics = append(v.Topics, render.TopicOf(t))
	}
	return v
}
