package conformance

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// notSignedIn are the codes for a request without a login; HTTP has one of its own.
var notSignedIn = []wire.ErrorCode{wire.ErrUnauthenticated, wire.ErrAccessTokenMissing}

// Without authentication, a ping succeeds and every other command is rejected.
func TestD01WithoutLogin(t *testing.T) {
	each(t, func(s *Session) {
		f, nobody := s.newFixture(), s.As(Login{})
		nobody.Ping()
		for _, a := range s.actions() {
			a.do(nobody.Refused(notSignedIn...), f)
		}
	})
}

// The same commands succeed after root (user 0) logs in, and fail again after logout.
func TestD02LoginAndLogout(t *testing.T) {
	each(t, func(s *Session) {
		f, other := s.newFixture(), s.As(Login{})
		other.Login(whippettest.Username, whippettest.Password)
		s.Is("user", other.Me(), uint32(0))
		for _, a := range s.actions() {
			a.do(other, f)
		}
		other.Logout()
		f = s.newFixture()
		for _, a := range s.actions() {
			a.do(other.Refused(notSignedIn...), f)
		}
	})
}

// An access token authenticates its owner, even after the owner logs out. A deleted token is rejected.
func TestD03TokenAfterLogout(t *testing.T) {
	each(t, func(s *Session) {
		user := s.As(s.NewUser(nil))
		id, token := user.Me(), user.CreateToken("key", 0)
		if s.tool != "http" && s.tool != "cli" { // where there is none
			user.Logout()
		}
		again := s.As(Login{Token: token})
		s.Is("user", again.Me(), id)
		again.DeleteToken("key")
		s.Refused(wire.ErrInvalidPersonalAccessToken).As(Login{Token: token})
	})
}

// A wrong password is rejected.
func TestD04WrongPassword(t *testing.T) {
	each(t, func(s *Session) {
		s.Refused(wire.ErrInvalidCredentials).As(Login{Username: whippettest.Username, Password: "wrong"})
	})
}

// An unknown user name gets the same error as a wrong password.
func TestD05UnknownUser(t *testing.T) {
	each(t, func(s *Session) {
		s.Refused(wire.ErrInvalidCredentials).As(Login{Username: "nobody", Password: whippettest.Password})
	})
}

// After a failed login, the same client can log in with the correct password.
func TestD06LoginAfterRefusal(t *testing.T) {
	each(t, func(s *Session) {
		other := s.As(Login{})
		other.Refused(wire.ErrInvalidCredentials).Login(whippettest.Username, "wrong")
		other.Login(whippettest.Username, whippettest.Password)
		s.Is("user", other.Me(), uint32(0))
	})
}

// evicted sends one frame as the first of a connection, and gives the eviction that must follow.
func evicted(t *testing.T, req wire.Request) (e wire.EvictionHeader) {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", shared(t).TCP)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if _, err := conn.Write(wire.AppendCommand(nil, wire.RequestHeader{Client: wire.NewID()}, req)); err != nil {
		t.Fatal(err)
	}
	head := make([]byte, wire.HeaderSize)
	if _, err := io.ReadFull(conn, head); err != nil {
		t.Fatal(err)
	}
	if err := e.Decode(head); err != nil {
		t.Fatal(err)
	}
	return e
}

// The legacy password login is treated as malformed and ends the session.
func TestD07OldLogin(t *testing.T) {
	t.Parallel()
	e := evicted(t, &wire.LoginUser{Username: whippettest.Username, Password: whippettest.Password})
	if e.Reason != wire.EvictMalformedLogin {
		t.Errorf("got %s", e.Reason)
	}
}

// The legacy token login is treated as malformed and ends the session.
func TestD08OldTokenLogin(t *testing.T) {
	t.Parallel()
	if e := evicted(t, &wire.LoginWithPersonalAccessToken{Token: "token"}); e.Reason != wire.EvictMalformedLogin {
		t.Errorf("got %s", e.Reason)
	}
}

// A client with an unsupported protocol version is told which versions the server supports.
func TestD09OtherVersion(t *testing.T) {
	t.Parallel()
	e := evicted(t, &wire.LoginRegister{
		Version:  wire.ClientVersion{Protocol: wire.PackVersion(0, 10, 0), SDKName: "old", SDKVersion: "1"},
		Username: whippettest.Username, Password: whippettest.Password,
	})
	if e.Reason != wire.EvictIncompatibleProtocol || e.VersionMin > wire.PackVersion(0, 11, 0) || e.VersionMax < wire.PackVersion(0, 11, 0) {
		t.Errorf("got %s, for %s to %s", e.Reason, e.VersionMin, e.VersionMax)
	}
}

// unversioned is a login without the version in front.
type unversioned struct{ wire.LoginRegister }

func (u *unversioned) Append(dst []byte) []byte {
	return append(dst, u.LoginRegister.Append(nil)[len(u.Version.Append(nil)):]...)
}

// A login that does not start with the client's version is treated as malformed.
func TestD10LoginWithoutVersion(t *testing.T) {
	t.Parallel()
	e := evicted(t, &unversioned{wire.LoginRegister{Username: whippettest.Username, Password: whippettest.Password}})
	if e.Reason != wire.EvictMalformedLogin {
		t.Errorf("got %s", e.Reason)
	}
}

// A user can log in after a node restart.
func TestD11LoginAfterRestart(t *testing.T) {
	eachAlone(t, func(s *Session, node *whippettest.Server) {
		user := s.NewUser(nil)
		id := s.GetUser(user.Username).ID
		node.Restart()
		s.Is("user", connect(s.T, s.tool, node.Bound(), user).Me(), id)
	})
}

// After a restart, a changed password is accepted and the old one is rejected.
func TestD12PasswordAfterRestart(t *testing.T) {
	eachAlone(t, func(s *Session, node *whippettest.Server) {
		user := s.NewUser(nil)
		s.ChangePassword(user.Username, user.Password, "another")
		node.Restart()
		s = connect(s.T, s.tool, node.Bound(), root())
		s.Refused(wire.ErrInvalidCredentials).As(user)
		user.Password = "another"
		s.As(user)
	})
}

// A node's files contain no passwords or tokens in plaintext.
func TestD13SecretsInFiles(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	s := connect(t, "go", node.Bound(), root())
	s.CreateUser("somebody", "first secret", "active", nil)
	s.ChangePassword("somebody", "first secret", "second secret")
	token := s.As(Login{Username: "somebody", Password: "second secret"}).CreateToken("key", 0)
	node.Restart()
	files := 0
	for path, b := range filesOf(t, node.Dir()) {
		for _, secret := range []string{"first secret", "second secret", token} {
			if bytes.Contains(b, []byte(secret)) {
				t.Errorf("%s has %q", path, secret)
			}
		}
		if bytes.Contains(b, []byte("somebody")) {
			files++
		}
	}
	if files == 0 {
		t.Error("no file has the user's name, so this looks at the wrong ones")
	}
}

// Unauthenticated clients cannot list the nodes, in a cluster or standalone.
func TestD14RosterWithoutLogin(t *testing.T) {
	t.Parallel()
	for _, address := range []string{shared(t).TCP, sharedCluster(t)[0].TCP} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		r, err := harness.DialRaw(ctx, address)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		a, err := r.Exchange(ctx, r.Frame(&wire.GetClusterMetadata{}))
		if err != nil {
			t.Fatal(err)
		}
		if a.Header.Status != wire.ErrUnauthenticated || len(a.Body) != 0 || a.Header.Commit != 0 {
			t.Errorf("got %+v with %d bytes", a.Header, len(a.Body))
		}
	}
}

// A request whose body does not match its checksum is rejected and has no effect.
func TestD15DamagedRequest(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := harness.LoginRaw(ctx, shared(t).TCP)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	name := unique("damaged")
	frame := r.Frame(&wire.CreateStream{Name: name + "A"})
	at := bytes.LastIndexByte(frame, 'A')
	frame[at] = 'B'
	a, err := r.Exchange(ctx, frame)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.Payload(); err != wire.ErrInvalidFormat {
		t.Errorf("got %v", err)
	}
	s := connect(t, "go", shared(t), root())
	if s.GetStream(name+"A") != nil || s.GetStream(name+"B") != nil {
		t.Error("the stream was made")
	}
}
