package server

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// A change is answered without a node that lags. That node must not tell the new user that the password is wrong: no client tries again.
func TestSignInOnANodeThatLags(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		leader := n.leader()
		root, lags := n.login(leader), (leader+1)%3
		free := f.fill(lags, "")
		root.must(&wire.CreateUser{Username: "reader", Password: "secret"}, nil)
		try := func(password string) wire.ErrorCode {
			_, code := signIn(t, n.s[lags], loginBody("reader", password))
			return code
		}
		if code := try("secret"); code != wire.ErrTransientNotAccepted {
			t.Errorf("while it lags: %v", code)
		}
		free()
		decided := func(password string) (code wire.ErrorCode) {
			eventually(t, func() bool { code = try(password); return code != wire.ErrTransientNotAccepted })
			return code
		}
		if right, wrong := decided("secret"), decided("another"); right != 0 || wrong != wire.ErrInvalidCredentials {
			t.Errorf("the right password: %v; a wrong one: %v", right, wrong)
		}
	})
}

// A replica on a full disk does not catch up before room is made, so that must not wait for it.
func TestDeleteSegmentsWhileTheMetadataLeaderIsFull(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		leader := n.leader()
		primary := (leader + 1) % 3
		r := n.login(primary)
		stream, topic := n.topicOn(r, 1)
		n.settled(stream, topic)
		n.move(stream, topic, 0, primary)
		defer f.fill(leader, "streams")()
		r.send(stream, topic, wire.PartitionID(0), "a")
		eventually(t, func() bool { return n.group(leader, stream, topic, 0).Status().DiskFull })
		r.must(&wire.DeleteSegments{Stream: stream, Topic: topic, SegmentsCount: 1}, nil)
	})
}
