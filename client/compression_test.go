package client

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

var compressible = strings.Repeat("leave it at the door ", 50)

// compressingFake is a fakeServer that can offer compression, and records the codec of every send that it gets.
type compressingFake struct {
	*fakeServer
	offers atomic.Bool

	recordMu sync.Mutex
	codecs   []string
	results  []string // of HookCompression
}

// newCompressingFake offers compression. onSend, which may be nil, decides about each send.
func newCompressingFake(t *testing.T, onSend func(*compressingFake, *fakeRequest) verdict) *compressingFake {
	s := &compressingFake{fakeServer: newFake(t, 1)}
	s.offers.Store(true)
	s.on(func(r *fakeRequest) verdict {
		switch {
		case r.command == wire.CodeCapabilities && s.offers.Load():
			s.set(func() { r.conn.declared = true })
			return verdict{kind: say, reply: &wire.CapabilitiesReply{
				Version: 1, Flags: wire.CanFence | wire.CanCompress, MaxFrame: wire.DefaultMaxFrame, ClusterID: wire.U128{Lo: 7}, NodeName: "n",
			}}
		case r.Operation == wire.OpSendMessages:
			if s.decompress(r); onSend != nil {
				return onSend(s, r)
			}
		}
		return verdict{}
	})
	return s
}

// decompress replaces the request's batch by its plain form, which is all that a fakeServer knows.
func (s *compressingFake) decompress(r *fakeRequest) {
	var m wire.SendMessages
	err := compressed.DecodeSend(&m, r.body)
	s.recordMu.Lock()
	s.codecs = append(s.codecs, compressed.CodecOf(m.Batch).String())
	s.recordMu.Unlock()
	if err == nil && compressed.Is(m.Batch) {
		m.Batch, err = compressed.Decompress(nil, m.Batch, wire.DefaultMaxFrame)
		r.body = m.Append(nil)
	}
	if err != nil {
		s.t.Errorf("send: %v", err)
	}
}

func (s *compressingFake) OnCompression(result string, plainBytes, sentBytes int) {
	if (result == "compressed") != (sentBytes < plainBytes) {
		s.t.Errorf("%s: %d bytes were sent as %d", result, plainBytes, sentBytes)
	}
	s.recordMu.Lock()
	defer s.recordMu.Unlock()
	s.results = append(s.results, result)
}

// recorded returns the codecs that the server saw, and the results that the hook got.
func (s *compressingFake) recorded() (codecs, results string) {
	s.recordMu.Lock()
	defer s.recordMu.Unlock()
	return strings.Join(s.codecs, " "), strings.Join(s.results, " ")
}

func sendText(t *testing.T, c *Client, payload string) {
	t.Helper()
	if _, err := c.Send(within(t, hangLimit), stream, topic, wire.PartitionID(0), text(payload)); err != nil {
		t.Fatal(err)
	}
}

func TestFormOfSentBatches(t *testing.T) {
	t.Parallel()
	noise := make([]byte, 10_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, test := range []struct {
		name            string
		codec           Compression
		server          string
		payload         string
		codecs, results string
	}{
		{"off", NoCompression, "new", compressible, "none none", ""},
		{"zstd", Zstd, "new", compressible, "zstd zstd", "compressed compressed"},
		{"lz4", LZ4, "new", compressible, "lz4 lz4", "compressed compressed"},
		{"noise", Zstd, "new", string(noise), "none none", "incompressible incompressible"},
		{"not offered", Zstd, "old", compressible, "none none", "unsupported unsupported"},
		{"Iggy", LZ4, "iggy", compressible, "none none", "unsupported unsupported"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := newCompressingFake(t, nil)
			s.offers.Store(test.server == "new")
			s.set(func() { s.whippet = test.server != "iggy" })
			var log bytes.Buffer
			c := s.connect(t, WithCompression(test.codec), WithHooks(s), WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
			if caps, err := c.Capabilities(t.Context()); err != nil || caps.Compression != (test.server == "new") {
				t.Errorf("capabilities %+v, %v", caps, err)
			}
			sendText(t, c, test.payload)
			if _, err := c.Producer(stream, topic).Send(t.Context(), text(test.payload)); err != nil {
				t.Fatal(err)
			}
			_ = c.Close()
			if codecs, results := s.recorded(); codecs != test.codecs || results != test.results {
				t.Errorf("the server saw %q, the hook %q", codecs, results)
			}
			if !slices.Equal(s.payloads(0), []string{test.payload, test.payload}) {
				t.Error("the log has other messages than were sent")
			}
			if n := strings.Count(log.String(), "does not support compression"); n != strings.Count(test.results, "unsupported")/2 {
				t.Errorf("%d warnings in:\n%s", n, &log)
			}
		})
	}
}

func TestRetryOfCompressedBatch(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name            string
		first           verdict
		stillOffers     bool
		codecs, results string
	}{
		{"refused", verdict{kind: refuse, code: wire.ErrTransientNotAccepted}, true, "zstd zstd", "compressed"},
		{"reply lost", verdict{kind: cutReply}, true, "zstd zstd", "compressed"},
		{"reply lost, next server does not compress", verdict{kind: cutReply}, false, "zstd none", "unsupported"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := newCompressingFake(t, func(s *compressingFake, r *fakeRequest) verdict {
				if r.n > 0 {
					return verdict{}
				}
				s.offers.Store(test.stillOffers)
				return test.first
			})
			sendText(t, s.connect(t, WithCompression(Zstd), WithHooks(s)), compressible)
			if codecs, results := s.recorded(); codecs != test.codecs || results != test.results {
				t.Errorf("the server saw %q, the hook %q", codecs, results)
			}
			if got := s.payloads(0); !slices.Equal(got, []string{compressible}) {
				t.Errorf("the log has %d messages", len(got))
			}
		})
	}
}

// The lane reads a batch without its lock while it compresses, so the producer must not get the memory back before it has finished.
func TestCancelDuringCompression(t *testing.T) {
	t.Parallel()
	k, l, w := laneCore{sends: true}, new(link), &write{forms: new(batchForms)}
	l.caps.compression = true
	k.push(w)
	var fx effects
	if s := k.next(time.Now(), l, &fx); s.kind != stepCompress || s.write != w {
		t.Fatalf("step %+v", s)
	}
	if err := k.cancel(w, ErrClosed, nil, &fx); !errors.Is(err, ErrNotAdmitted) || len(fx.released) != 0 {
		t.Fatalf("%v, %d released", err, len(fx.released))
	}
	k.finishCompression(nil, &fx)
	if s := k.next(time.Now(), l, &fx); s.kind != stepIdle || !slices.Equal(fx.released, []*write{w}) {
		t.Errorf("step %+v, %d released", s, len(fx.released))
	}
}

func TestBadCompressedReplies(t *testing.T) {
	t.Parallel()
	plain, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte(strings.Repeat(compressible, 100))}})
	if err != nil {
		t.Fatal(err)
	}
	good, _ := compressed.Compress(nil, plain, compressed.LZ4)
	flip := func(at int) []byte {
		b := slices.Clone(good)
		b[at] ^= 1
		return b
	}
	for name, test := range map[string]struct {
		records []byte
		count   uint32
		want    error
	}{
		"intact":           {good, 1, nil},
		"corrupt payload":  {flip(bytes.Index(good, []byte("door"))), 1, wire.ErrInvalidBatchChecksum},
		"corrupt offset":   {flip(8), 1, wire.ErrInvalidBatchChecksum},
		"truncated":        {slices.Concat(good, good[:300]), 2, wire.ErrInvalidFormat},
		"wrong count":      {good, 2, wire.ErrInvalidFormat},
		"exceeds MaxReply": {slices.Concat(good, good), 2, wire.ErrInvalidCommand},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newFake(t, 1)
			s.on(func(r *fakeRequest) verdict {
				if r.command != wire.CodePollMessages {
					return verdict{}
				}
				return verdict{kind: say, reply: &wire.PolledMessages{Count: test.count, Records: test.records}}
			})
			c := s.connect(t, With(func(o *Options) { o.MaxReply = len(plain) * 3 / 2 }))
			p, err := c.Poll(t.Context(), PollRequest{Stream: stream, Topic: topic})
			if !errors.Is(err, test.want) || err == nil && !bytes.Equal(p.Records, plain) {
				t.Errorf("got %v, want %v and the plain batch", err, test.want)
			}
		})
	}
}

func TestCompressionNames(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]Compression{"none": NoCompression, "zstd": Zstd, "lz4": LZ4} {
		var got Compression
		if err := got.UnmarshalText([]byte(name)); err != nil || got != want || got.String() != name {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
	if _, err := New(Options{Compression: 9}); !strings.Contains(fmt.Sprint(err), "expected none, zstd or lz4") {
		t.Errorf("an unknown codec: %v", err)
	}
}
