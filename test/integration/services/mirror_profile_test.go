package services

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"path"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// acceptCounter counts the connections of a listener.
type acceptCounter struct {
	net.Listener

	accepted atomic.Int32
}

func (l *acceptCounter) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted.Add(1)
	}
	return conn, err
}

func TestMirrorDialsOnlyTheHostsOfItsProfile(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m, unlisted := fleet.StartMirrorTarget(f, 2), &acceptCounter{Listener: f.Listen(8, 9092)}
		defer sourcetest.Start(f.Listen(fleet.SourceMachine, 9092), unlisted).Close()
		create := func(machine int) error {
			return m.Admin.CreateMirror(t.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) {
				s.Bootstrap[0] = fleet.KafkaAddressOf(machine)
			}))
		}
		m.WantError(create(8), `"127.0.0.8:9092" is not in the hosts of profile p`)
		m.WantError(create(fleet.SourceMachine), `broker 1 advertises "127.0.0.8:9092"`)
		if n := unlisted.accepted.Load(); n > 0 {
			t.Errorf("the unlisted address got %d connections", n)
		}
		m.WriteProfile(1, "hosts = ['127.0.0.*:9092']")
		m.WantError(create(fleet.SourceMachine), "n2 cannot use the source")
		m.WriteProfile(2, "hosts = ['127.0.0.*:9092']")
		m.WantError(create(1), "the source is this cluster")
		m.Must(create(fleet.SourceMachine))
	})
}

func TestMirrorPasswordIsRotatedAndNeverStored(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const secret = "correct-horse"
		var seen bytes.Buffer
		f.Log = slog.NewTextHandler(&seen, &slog.HandlerOptions{Level: slog.LevelDebug})
		m, needsLogin := fleet.StartMirrorTarget(f, 1), func(c *server.Config) { c.Kafka.AnonymousUser = "" }
		m.StartWhippetSource(needsLogin)
		usePassword := func(password string) {
			m.WriteProfile(1, fleet.SourceProfile+"insecure = true\nsasl = {mechanism = 'PLAIN', username = 'iggy', password = '"+password+"'}")
		}
		usePassword(secret)
		refusal := m.Admin.CreateMirror(t.Context(), fleet.MirrorSettings())
		m.WantError(refusal, "SASL_AUTHENTICATION_FAILED")
		usePassword("iggy")
		m.Create()
		m.AwaitSynced("t")

		m.Must(f.Connect(fleet.SourceMachine).ChangePassword(t.Context(), "iggy", "iggy", secret))
		f.Stop(fleet.SourceMachine)
		f.Start(fleet.SourceMachine, fleet.WithKafka, needsLogin)
		usePassword(secret)
		m.AwaitSynced("t")

		status, err := m.Admin.Mirror(t.Context(), "m")
		m.Must(err)
		f.StopAll()
		fmt.Fprint(&seen, refusal, status)
		var readAll func(dir string)
		readAll = func(dir string) {
			entries, err := f.Disks[1].List(dir)
			m.Must(err)
			for _, e := range entries {
				if name := path.Join(dir, e.Name); e.Dir {
					readAll(name)
				} else {
					seen.Write(f.ReadFile(1, name))
				}
			}
		}
		if readAll(fleet.DataDir); bytes.Contains(seen.Bytes(), []byte(secret)) {
			t.Error("the password is in a reply, the log or the data directory")
		}
	})
}
