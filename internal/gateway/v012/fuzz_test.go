package v012

import (
	"bytes"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

func seed(f *testing.F, prefixes ...string) {
	for _, prefix := range prefixes {
		for _, body := range golden(f, prefix) {
			f.Add(body)
		}
	}
}

// checkRefusal requires that a decoder's error has a code that a client can be given.
func checkRefusal(t *testing.T, err error) {
	if code := wire.StatusOf(err); err != nil && (code == wire.ErrError || !code.Known()) {
		t.Fatalf("error without a code: %v", err)
	}
}

func FuzzReads(f *testing.F) {
	seed(f, "poll/", "fetch/", "bad_fetch/")
	f.Fuzz(func(t *testing.T, body []byte) {
		var poll command.DeferredPoll
		err := DecodeDeferredPoll(&poll, body)
		checkRefusal(t, err)
		if err == nil && (len(poll.Append(nil))+waitSize != len(body) || poll.MaxWait < 0 || poll.MinCount > poll.Count) {
			t.Fatalf("accepted %+v", poll)
		}
		fetch, err := DecodeFetch(body)
		checkRefusal(t, err)
		if err == nil && (len(fetch.Targets) == 0 || fetch.MaxWait < 0 || fetch.MaxWait >= fetch.Timeout) {
			t.Fatalf("accepted %+v", fetch)
		}
		_, err = DecodeGetRoute(body)
		checkRefusal(t, err)
		for _, q := range []wire.Request{new(wire.GetConsumerOffset), new(wire.StoreConsumerOffset), new(wire.DeleteConsumerOffset)} {
			checkRefusal(t, DecodeOffsetRequest(q, body))
		}
	})
}

func FuzzPageBlock(f *testing.F) {
	f.Add([]byte("\x00\x00\xe8\x03\x00\x00\x00\x00"))
	f.Add([]byte("\x01\x01\x02\x00\x00\x00\x11\x02created.id......\x03abc"))
	f.Fuzz(func(t *testing.T, body []byte) {
		q, err := DecodePageRequest(wire.CodeGetStreams, body)
		checkRefusal(t, err)
		if err == nil && !bytes.Equal(AppendPageBlock(nil, q.Query), body) {
			t.Fatalf("accepted %+v", q.Query)
		}
		_, err = DecodePageRequest(CodeGetPartitions, body)
		checkRefusal(t, err)
	})
}

func FuzzUpdateResource(f *testing.F) {
	seed(f, "update/")
	f.Fuzz(func(t *testing.T, body []byte) {
		q, err := DecodeUpdateResource(body)
		checkRefusal(t, err)
		if err == nil && len(q.Set)+len(q.Reset) == 0 {
			t.Fatalf("accepted %+v", q)
		}
	})
}

func FuzzSession(f *testing.F) {
	f.Add(append(unhex(f, "02300000 0161 0162"), make([]byte, 64)...))
	f.Fuzz(func(t *testing.T, body []byte) {
		secret, login, err := SplitLogin(body)
		checkRefusal(t, err)
		if err == nil && (len(login)+len(secret) != len(body) || !bytes.Contains(body, secret[:])) {
			t.Fatalf("secret %x, login %x", secret, login)
		}
		_, err = DecodeBind(body)
		checkRefusal(t, err)
	})
}

func FuzzSend(f *testing.F) {
	seed(f, "send/")
	f.Fuzz(func(t *testing.T, body []byte) {
		var q wire.SendMessages
		_, idempotent, err := DecodeSend(&q, bytes.Clone(body))
		checkRefusal(t, err)
		if err == nil && idempotent && q.Batch.Verify() == wire.ErrInvalidBatchChecksum {
			t.Fatal("the rewritten batch has a wrong checksum")
		}
	})
}
