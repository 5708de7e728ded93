package access

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestWithoutSession(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Dial(t, s)
	// All on one connection: none of the answers may end it.
	a := r.Must(&wire.Ping{}, nil)
	if len(a.Body) != 0 || a.Header.Operation != wire.OpNonReplicated || a.Header.Commit != 0 {
		t.Fatalf("ping: %+v", a.Header)
	}
	for _, code := range []wire.Code{10, 11, 12, 13, 14, 20, 21, 22, 31, 32, 41, 100, 102, 103, 104, 120, 123, 200, 201, 300, 301, 600, 601,
		606, 9000, 9003, 5555, 202, 101} {
		a := r.Bare(r.NonReplicated(code), nil)
		if a.Header.Status != wire.ErrUnauthenticated || len(a.Body) != 0 || a.Header.Commit != 0 || a.Header.Op != 0 ||
			a.Header.Client != r.Client {
			t.Errorf("code %d: %+v", code, a.Header)
		}
	}
	for _, code := range []wire.Code{38, 44} {
		if a := r.Bare(r.NonReplicated(code), nil); a.Eviction != wire.EvictMalformedLogin {
			t.Errorf("code %d: %v", code, a.Eviction)
		}
	}
	for op := wire.Operation(128); op <= 162; op++ {
		if !op.Known() {
			continue
		}
		a := r.Bare(r.Replicated(op), []byte("anything"))
		if a.Eviction != wire.EvictNoSession || a.EvictionHeader.Client != r.Client || a.EvictionHeader.VersionMax != 0 {
			t.Errorf("operation %d: %+v", op, a.EvictionHeader)
		}
	}
	if a := r.Bare(r.Replicated(wire.OpLogout), nil); a.Code() != 0 || len(a.Body) != 0 || a.Header.Operation != wire.OpLogout {
		t.Errorf("logout: %+v", a.Header)
	}
	for op := wire.Operation(64); op < 128; op++ {
		if a := r.Bare(r.Replicated(op), nil); a.Eviction != wire.EvictInvalidRequestOperation {
			t.Errorf("operation %d: %v", op, a.Eviction)
		}
	}
	h := r.NonReplicated(wire.CodePing)
	h.RequestChecksum = wire.U128{Lo: 1}
	if a := r.Bare(h, nil); a.Header.Status != wire.ErrInvalidFormat {
		t.Errorf("wrong stamp: %+v", a.Header)
	}
	r.Login("iggy", "iggy")
	r.Must(&wire.GetStreams{}, nil)
}

func TestSignInRefusals(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, testSignInRefusals)
}

func testSignInRefusals(t *testing.T, f *fleet.Fleet) {
	r := fleet.Dial(t, f.StartStandalone())
	version := func(v wire.Version) wire.ClientVersion {
		return wire.ClientVersion{Protocol: v, SDKName: "raw", SDKVersion: "1"}
	}
	ok := version(wire.CurrentVersion)
	long := make([]byte, 101)
	for i := range long {
		long[i] = 'x'
	}
	tests := []struct {
		name   string
		body   []byte
		reason wire.EvictionReason
	}{
		{"nothing", nil, wire.EvictMalformedLogin},
		{"no version", []byte{1, 2, 3}, wire.EvictMalformedLogin},
		{"version alone", ok.Append(nil), wire.EvictMalformedLogin},
		{"empty sdk name", []byte{0, 0x2c, 0, 0, 0}, wire.EvictMalformedLogin},
		{"unknown patch", (&wire.LoginRegister{Version: version(wire.PackVersion(0, 11, 1)), Username: "iggy", Password: "iggy"}).Append(nil),
			wire.EvictIncompatibleProtocol},
		{"older minor", (&wire.LoginRegister{Version: version(wire.PackVersion(0, 10, 9)), Username: "iggy", Password: "iggy"}).Append(nil),
			wire.EvictIncompatibleProtocol},
		{"wrong password", fleet.LoginBody("iggy", "wrong").Append(nil), wire.EvictInvalidCredentials},
		{"unknown user", fleet.LoginBody("nobody", "iggy").Append(nil), wire.EvictInvalidCredentials},
		{"short user", fleet.LoginBody("ab", "iggy").Append(nil), wire.EvictInvalidCredentials},
		{"short password", fleet.LoginBody("iggy", "ab").Append(nil), wire.EvictInvalidCredentials},
		{"long password", fleet.LoginBody("iggy", string(long)).Append(nil), wire.EvictInvalidCredentials},
		{"empty password is a token", fleet.LoginBody("iggy", "").Append(nil), wire.EvictInvalidToken},
		{"unknown token", (&wire.LoginRegisterWithPat{Version: ok, Token: "nonsense"}).Append(nil), wire.EvictInvalidToken},
		{"empty token", (&wire.LoginRegisterWithPat{Version: ok}).Append(nil), wire.EvictInvalidToken},
	}
	for _, tt := range tests {
		h := wire.RequestHeader{Client: r.Client, Operation: wire.OpRegister, RequestChecksum: wire.BodyStamp(tt.body)}
		a := r.Bare(h, tt.body)
		if a.Eviction != tt.reason || a.EvictionHeader.Client != r.Client {
			t.Errorf("%s: %v, want %v", tt.name, a.Eviction, tt.reason)
		}
		if tt.reason == wire.EvictIncompatibleProtocol && (a.EvictionHeader.VersionMax != wire.CurrentVersion ||
			a.EvictionHeader.VersionMin != wire.MinVersion) {
			t.Errorf("%s: window %v..%v", tt.name, a.EvictionHeader.VersionMin, a.EvictionHeader.VersionMax)
		}
	}
	// Clients of the next generation put a random id in place of the checksum. They can tell their users what is served, so they have to
	// hear it; a damaged login of this generation is a damaged frame.
	for v, want := range map[wire.Version]wire.EvictionReason{wire.PackVersion(0, 12, 4): wire.EvictIncompatibleProtocol,
		wire.CurrentVersion: 0} {
		body := (&wire.LoginRegister{Version: version(v), Username: "iggy", Password: "iggy"}).Append(nil)
		a := r.Bare(wire.RequestHeader{Client: r.Client, Operation: wire.OpRegister, RequestChecksum: wire.NewID()}, body)
		if a.Eviction != want || want == 0 && a.Header.Status != wire.ErrInvalidFormat {
			t.Errorf("version %v: eviction %v, status %v", v, a.Eviction, a.Header.Status)
		}
	}
	// A failed login leaves the connection open.
	body := fleet.LoginBody("iggy", "iggy")
	var lr wire.LoginReply
	a := r.Must(body, &lr)
	if lr.UserID != 0 || lr.Session == 0 || lr.ProtocolVersion != wire.CurrentVersion || lr.ServerVersion == "" {
		t.Fatalf("%+v", lr)
	}
	if a.Header.Op != lr.Session || a.Header.Commit < lr.Session || a.Header.Operation != wire.OpRegister {
		t.Fatalf("%+v", a.Header)
	}
}

func TestBoundConnection(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	session := r.Session

	t.Run("second login keeps the session", func(t *testing.T) {
		var lr wire.LoginReply
		r.Must(fleet.LoginBody("iggy", "iggy"), &lr)
		if lr.Session != session {
			t.Fatalf("session %d, was %d", lr.Session, session)
		}
		if a := r.Do(fleet.LoginBody("iggy", "wrong")); a.Eviction != wire.EvictInvalidCredentials {
			t.Fatal(a.Eviction)
		}
		r.Must(&wire.GetStreams{}, nil)
	})
	t.Run("identity of the header is not looked at", func(t *testing.T) {
		h := r.Header(wire.CodeCreateStream)
		h.Client, h.Session, h.UserID = wire.NewID(), session+1000, 77
		frame := wire.AppendCommand(nil, h, &wire.CreateStream{Name: "a"})
		r.Write(frame)
		a := r.Read()
		if a.Code() != 0 || a.Header.Client != h.Client {
			t.Fatalf("%+v", a)
		}
	})
	t.Run("codes", func(t *testing.T) {
		for code, want := range map[wire.Code]wire.ErrorCode{
			2: wire.ErrInvalidCommand, 999: wire.ErrInvalidCommand, 8999: wire.ErrInvalidCommand, 9999: wire.ErrInvalidCommand,
			202: wire.ErrFeatureUnavailable, 101: wire.ErrFeatureUnavailable, 121: wire.ErrFeatureUnavailable, 39: wire.ErrFeatureUnavailable,
			40:  wire.ErrFeatureUnavailable,
			102: wire.ErrInvalidCommand, 11: wire.ErrInvalidCommand, 33: wire.ErrFeatureUnavailable, 31: wire.ErrInvalidCommand,
		} {
			if a := r.Bare(r.NonReplicated(code), nil); a.Header.Status != want || len(a.Body) != 0 {
				t.Errorf("code %d: %v, want %v", code, a.Header.Status, want)
			}
		}
		for _, code := range []wire.Code{38, 44} {
			if a := r.Bare(r.NonReplicated(code), nil); a.Eviction != wire.EvictMalformedLogin {
				t.Errorf("code %d: %v", code, a.Eviction)
			}
		}
	})
	t.Run("stamp", func(t *testing.T) {
		h := r.Header(wire.CodeCreateStream)
		body := (&wire.CreateStream{Name: "never"}).Append(nil)
		h.SetCommand(wire.CodeCreateStream, body)
		h.RequestChecksum.Hi = 1
		if a := r.Bare(h, body); a.Header.Status != wire.ErrInvalidFormat {
			t.Fatalf("%+v", a.Header)
		}
		r.Want(&wire.GetStream{Stream: wire.Name("never")}, 0)
		if a := r.Do(&wire.GetStream{Stream: wire.Name("never")}); len(a.Body) != 0 {
			t.Fatal("executed")
		}
	})
	t.Run("internal operations", func(t *testing.T) {
		for op := wire.Operation(64); op < 128; op++ {
			if a := r.Bare(r.Replicated(op), nil); a.Eviction != wire.EvictInvalidRequestOperation {
				t.Errorf("operation %d: %v", op, a.Eviction)
			}
		}
	})
	t.Run("logout", func(t *testing.T) {
		a := r.Must(&wire.LogoutUser{}, nil)
		if a.Header.Operation != wire.OpLogout || len(a.Body) != 0 || a.Header.Commit <= session {
			t.Fatalf("%+v", a.Header)
		}
		r.Want(&wire.GetStreams{}, wire.ErrUnauthenticated)
		if a := r.Do(&wire.CreateStream{Name: "b"}); a.Eviction != wire.EvictNoSession {
			t.Fatal(a.Eviction)
		}
		r.Client = wire.NewID()
		r.Login("iggy", "iggy")
		if r.Session <= session {
			t.Fatalf("session %d after %d", r.Session, session)
		}
	})
}

// Registering a client id again takes the session over: the older connection is
// told at its next frame.
func TestClientIDRegisteredAgain(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	old := fleet.Login(t, s)
	stream, topic := old.NewTopic(1)
	old.Send(stream, topic, wire.PartitionID(0), "a")
	again := fleet.Dial(t, s)
	again.Client = old.Client
	again.Login("iggy", "iggy")
	again.Request = old.Request
	if again.Session <= old.Session {
		t.Fatal("session does not grow")
	}
	a := old.Do(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, "b")})
	if a.Eviction != wire.EvictSessionTooLow {
		t.Fatalf("%v, status %v", a.Eviction, a.Header.Status)
	}
	old.Want(&wire.GetStreams{}, wire.ErrUnauthenticated)
	// The old connection's end must not end the new session.
	_ = old.Conn.Close()
	for i := range 20 {
		again.Send(stream, topic, wire.PartitionID(0), fmt.Sprint(i))
	}
}

func TestDisconnectLogsOut(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	before := len(s.Machine.Sessions())
	_ = r.Conn.Close()
	fleet.Eventually(t, func() bool { return len(s.Machine.Sessions()) == before-1 })
}

func TestMetadataRequestsOnce(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	frame := r.Frame(&wire.CreateStream{Name: "once"})
	r.Write(frame)
	first := r.Read()
	r.Write(frame)
	second := r.Read()
	if first.Code() != 0 || second.Code() != 0 || string(first.Body) != string(second.Body) || first.Header.Commit != second.Header.Commit {
		t.Fatalf("%+v\n%+v", first, second)
	}
	// A rejection is committed and repeated, too.
	r.Want(&wire.CreateStream{Name: "once"}, wire.ErrStreamNameAlreadyExists)
	// The same number with another body is refused, an older one is known to be done.
	h := r.Header(wire.CodeCreateStream)
	h.Request = r.Request - 1
	r.Request--
	r.Write(wire.AppendCommand(nil, h, &wire.CreateStream{Name: "other"}))
	if a := r.Read(); a.Code() != wire.ErrInvalidCommand {
		t.Fatalf("%v", a.Code())
	}
	for i := range 10 {
		r.Must(&wire.CreateStream{Name: fmt.Sprint("n", i)}, nil)
	}
	r.Write(frame)
	if a := r.Read(); a.Code() != wire.ErrRequestAlreadyApplied {
		t.Fatalf("%v", a.Code())
	}
}
