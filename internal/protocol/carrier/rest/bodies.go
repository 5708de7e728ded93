package rest

import (
	"encoding/json"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// as reads an answer of shape T.
func as[T interface{ Reply() wire.Reply }](answer []byte) (wire.Reply, error) {
	var v T
	if err := json.Unmarshal(answer, &v); err != nil {
		return nil, err
	}
	return v.Reply(), nil
}

// texts are options as requests have them.
func texts(o wire.Options) map[string]string {
	out := make(map[string]string, len(o))
	for _, e := range o {
		out[e.Key] = e.Value.String()
	}
	return out
}

// topicBody is what a topic is made or changed with. Three options have a field of their own, of which two take numbers.
func topicBody(name string, o wire.Options) map[string]any {
	rest := texts(o)
	b := map[string]any{"name": name, "options": rest}
	for key, parse := range map[string]func(string) (uint64, error){
		wire.OptCompression: nil, wire.OptMessageExpiry: wire.ParseExpiry, wire.OptMaxTopicSize: wire.ParseLimit,
	} {
		text, given := rest[key]
		if !given {
			continue
		}
		delete(rest, key)
		b[key] = text
		if parse == nil {
			continue
		}
		if v, _ := o.Get(key); v.Kind != wire.KindString {
			b[key] = json.Number(text)
		} else if n, err := parse(text); err == nil {
			b[key] = n
		}
	}
	return b
}

// permissions of a request: it has empty lists where an answer has null.
func permissions(p *wire.Permissions) *apijson.Permissions {
	v := apijson.PermissionsOf(p)
	if v == nil {
		return nil
	}
	if v.Streams == nil {
		v.Streams = map[uint32]*apijson.StreamPermissions{}
	}
	for _, s := range v.Streams {
		if s.Topics == nil {
			s.Topics = map[uint32]*apijson.TopicPermissions{}
		}
	}
	return v
}
