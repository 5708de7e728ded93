package gateway

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/wire"
)

func TestUnsupportedVersionIsRefusedWithARangeAndLoggedOnce(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	f := newFrames(t)
	f.Logger = slog.New(slog.NewTextHandler(&log, nil))
	p := connect(t, f)
	defer p.conn.Close()
	for _, tt := range []struct{ client, lowest, highest wire.Version }{
		{10 << 10, 11264, 11264}, {11265, 11264, 11264}, {12289, 12290, 12291}, {12292, 12288, 12291}, {1 << 20, 12288, 12291},
	} {
		for _, h := range []wire.RequestHeader{
			{Operation: wire.OpRegister, RequestChecksum: wire.NewID()}, {Operation: wire.OpNonReplicated, Code: v012.CodeBindSession},
		} {
			body := &Buffer{B: wire.ClientVersion{Protocol: tt.client, SDKName: "x", SDKVersion: "1"}.Append(nil), class: -1}
			r := p.conn.Handle(&Header{RequestHeader: h}, body)
			var ev wire.EvictionHeader
			if err := ev.Decode(r.frame); err != nil || ev.VersionMin != tt.lowest || ev.VersionMax != tt.highest {
				t.Errorf("version %v, operation %v: %+v, %v", tt.client, h.Operation, ev, err)
			}
			r.Release()
		}
		if n := strings.Count(log.String(), " version="+tt.client.String()+" "); n != 1 {
			t.Errorf("version %v is logged %d times:\n%s", tt.client, n, &log)
		}
	}
}

func TestLoggedVersionsAreBounded(t *testing.T) {
	var (
		log     bytes.Buffer
		refused refusedVersions
	)
	for v := range wire.Version(10 * maxLoggedVersions) {
		refused.log(slog.New(slog.NewTextHandler(&log, nil)), wire.ClientVersion{Protocol: v})
	}
	if n := strings.Count(log.String(), "\n"); n != maxLoggedVersions {
		t.Errorf("%d lines", n)
	}
}

func TestProtocol011RefusesCommandsOf012(t *testing.T) {
	t.Parallel()
	p := connect(t, newFrames(t))
	defer p.conn.Close()
	p.login(root())
	bind := wire.ClientVersion{Protocol: v012.Version2, SDKName: "x", SDKVersion: "1"}.Append(nil)
	headers := []wire.RequestHeader{{Operation: v012.OpUpdateResource, RequestChecksum: wire.NewID()}}
	for _, code := range []wire.Code{15, 16, 17, 105, 106, 108, 109, 404} {
		headers = append(headers, wire.RequestHeader{Operation: wire.OpNonReplicated, Code: code})
	}
	for _, h := range headers {
		h.Client, h.Session, h.Request = p.client, 1, 1
		r := p.conn.Handle(&Header{RequestHeader: h}, &Buffer{B: append(bind, make([]byte, 64)...), class: -1})
		if wire.KindOf(r.frame) != wire.FrameReply || r.head.Status != wire.ErrInvalidCommand {
			t.Errorf("operation %d, code %d: %+v", h.Operation, h.Code, r.head)
		}
		r.Release()
	}
}
