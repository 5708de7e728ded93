package kafka

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/coordinator"
)

func FuzzSASLMessages(f *testing.F) {
	f.Add("\x00user\x00password")
	f.Add("n,a=user@example.com,\x01host=server.example.com\x01port=143\x01auth=Bearer vF9dft4qmT==\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		if user, secret, ok := parsePlain([]byte(message)); ok && !strings.HasSuffix(message, "\x00"+user+"\x00"+secret) {
			t.Errorf("PLAIN: user %q, secret %q", user, secret)
		}
		if _, token, ok := parseBearer([]byte(message)); ok && (token == "" || !strings.Contains(message, token)) {
			t.Errorf("OAUTHBEARER: token %q", token)
		}
	})
}

func FuzzSubscription(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x00\x02\x00\x01a\x00\x01b\xff\xff\xff\xff"))
	f.Add([]byte("\x00\x00\x7f\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, subscription []byte) {
		topics, _ := coordinator.SubscribedTopics(subscription)
		if 2*len(topics) > len(subscription) {
			t.Errorf("%d topics in %d bytes", len(topics), len(subscription))
		}
	})
}
