package accesscmd

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/wire"
)

func TestParsePermissions(t *testing.T) {
	there := func(stream, topic string) (uint32, error) {
		known := map[string]uint32{"1": 1, "shop": 1, "1/2": 2, "1/orders": 2, "1/3": 3, "shop/orders": 2, "4": 4}
		return known[strings.TrimSuffix(stream+"/"+topic, "/")], nil
	}
	got, err := parsePermissions("m_srv,read_streams", []string{"1:m_str,p_msg#orders:r_top#3", "4"}, there)
	if err != nil {
		t.Fatal(err)
	}
	want := &wire.Permissions{
		Global: wire.GlobalPermissions{ManageServers: true, ReadStreams: true},
		Streams: []wire.StreamPermissions{
			{StreamID: 1, ManageStream: true, PollMessages: true, Topics: []wire.TopicPermissions{{TopicID: 2, ReadTopic: true}, {TopicID: 3}}},
			{StreamID: 4},
		},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if p, err := parsePermissions("", nil, there); p != nil || err != nil {
		t.Errorf("no rules give %v, %v", p, err)
	}
	for _, c := range []struct {
		global, stream, want string
	}{
		{"m_srv,xx,yy", "", `"xx", "yy"`}, {"", ":p_msg", "stream's name or ID"}, {"", "1:m_srv", `"m_srv"`}, {"", "1#:p_msg", "topic's name or ID"},
		{"", "1#2#orders", "two rules"}, {"", "1,shop", "two rules"},
	} {
		var streams []string
		if c.stream != "" {
			streams = strings.SplitN(c.stream, ",", 2)
		}
		if _, err := parsePermissions(c.global, streams, there); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q %q: %v", c.global, c.stream, err)
		}
	}
}
