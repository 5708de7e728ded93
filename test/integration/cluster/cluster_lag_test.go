package cluster

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A change is answered without a node that lags. That node must not tell the new user that the password is wrong: no client tries again.
func TestSignInOnANodeThatLags(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		leader := n.Leader()
		root, lags := n.Login(leader), (leader+1)%3
		free := f.Fill(lags, "")
		root.Must(&wire.CreateUser{Username: "reader", Password: "secret"}, nil)
		try := func(password string) wire.ErrorCode {
			_, code := fleet.SignIn(t, n.S[lags], fleet.LoginBody("reader", password))
			return code
		}
		if code := try("secret"); code != wire.ErrTransientNotAccepted {
			t.Errorf("while it lags: %v", code)
		}
		free()
		decided := func(password string) (code wire.ErrorCode) {
			fleet.Eventually(t, func() bool { code = try(password); return code != wire.ErrTransientNotAccepted })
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
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		leader := n.Leader()
		primary := (leader + 1) % 3
		r := n.Login(primary)
		stream, topic := n.TopicOn(r, 1)
		n.Settled(stream, topic)
		n.Move(stream, topic, 0, primary)
		defer f.Fill(leader, "streams")()
		r.Send(stream, topic, wire.PartitionID(0), "a")
		fleet.Eventually(t, func() bool { return n.Group(leader, stream, topic, 0).Status().DiskFull })
		r.Must(&wire.DeleteSegments{Stream: stream, Topic: topic, SegmentsCount: 1}, nil)
	})
}
