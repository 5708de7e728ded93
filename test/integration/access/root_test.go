package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

const randomPassword = "generated a random root password"

func TestRandomRootPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "root.password")
	s, log := startWith(t, dir, nil)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", st.Mode(), err)
	}
	password := strings.TrimSuffix(string(text), "\n")
	if len(password) < 20 {
		t.Errorf("a password of %d bytes", len(password))
	}
	dial(t, s).login("iggy", password)
	eventually(t, func() bool {
		return strings.Contains(log.String(), randomPassword+`" username=iggy file=`+file)
	})
	stop(t, s)

	s, again := startWith(t, dir, nil)
	eventually(t, func() bool { return strings.Contains(again.String(), randomPassword) })
	r := dial(t, s)
	r.login("iggy", password)
	r.must(&wire.CreateStream{Name: "other changes do not count"}, nil)
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
	r.must(&wire.ChangePassword{User: wire.ID(0), CurrentPassword: password, NewPassword: "chosen"}, nil)
	eventually(t, func() bool { _, err := os.Stat(file); return errors.Is(err, os.ErrNotExist) })
	stop(t, s)
	if strings.Contains(log.String()+again.String(), password) {
		t.Error("the password is in the log")
	}

	// One that was changed while nobody could delete the file: it goes at the next start.
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	s, log = startWith(t, dir, nil)
	eventually(t, func() bool { _, err := os.Stat(file); return errors.Is(err, os.ErrNotExist) })
	dial(t, s).login("iggy", "chosen")
	stop(t, s)
	if strings.Contains(log.String(), randomPassword) {
		t.Error(log.String())
	}
}

// TestRootPasswordIsKeptFirst: no root user has a password that nobody can read, whenever the start fails.
func TestRootPasswordIsKeptFirst(t *testing.T) {
	t.Parallel()
	mem := smallDisk(1)
	const file = "/node/root.password"
	var passwords []string
	for _, fail := range []struct {
		kind vfs.OpKind
		name string
	}{{vfs.OpSync, file + ".tmp"}, {vfs.OpCreate, "/node/runtime/current_config.toml.tmp"}} {
		broken := vfs.NewFaulty(mem, func(op vfs.Op) error {
			if op.Kind == fail.kind && op.Name == fail.name {
				return errors.New("injected")
			}
			return nil
		})
		if _, err := tryStart(t, func(c *Config) { c.Path, c.Root.Default = "/node", false }, withFS(broken)); err == nil {
			t.Fatalf("started without %s", fail.name)
		}
		text, _ := vfs.ReadFile(mem, file, 100)
		passwords = append(passwords, string(text))
	}
	if passwords[0] != "" || passwords[1] == "" {
		t.Fatalf("passwords %q", passwords)
	}
	clone := mem.CrashClone(1)
	s, _ := startWith(t, "/node", nil, withFS(clone))
	defer stop(t, s)
	dial(t, s).login("iggy", strings.TrimSpace(passwords[1]))
}

// TestRootPasswordOfAFailedStart is used by the next one.
func TestRootPasswordOfAFailedStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "root.password"), []byte("left-behind\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, _ := startWith(t, dir, nil)
	defer stop(t, s)
	dial(t, s).login("iggy", "left-behind")
}

func TestOtherRootCredentials(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	given := func(user, password string) func(*Config) {
		return func(c *Config) { c.Root.Username, c.Root.Password = user, password }
	}
	const differ = "do not match the root user"
	for _, tt := range []struct {
		user, password string
		said           bool
	}{{"admin", "first-one", false}, {"admin", "first-one", false}, {"admin", "other-one", true}, {"iggy", "first-one", true}} {
		s, log := startWith(t, dir, given(tt.user, tt.password))
		dial(t, s).login("admin", "first-one")
		if tt.said {
			eventually(t, func() bool { return strings.Contains(log.String(), differ) })
		}
		stop(t, s)
		if strings.Contains(log.String(), differ) != tt.said || strings.Contains(log.String(), "-one") {
			t.Errorf("with %s and %s: %s", tt.user, tt.password, log.String())
		}
	}
}

func TestConfiguredRootPasswordReplacesTheDefault(t *testing.T) {
	t.Parallel()
	secure := func(c *Config) { c.Root.Default, c.Root.Username, c.Root.Password = false, "admin", "chosen" }
	t.Run("standalone", func(t *testing.T) {
		dir := t.TempDir()
		stop(t, startIn(t, dir))
		s, log := startWith(t, dir, nil)
		eventually(t, func() bool { return strings.Contains(log.String(), "has the default password") })
		stop(t, s)
		s, _ = startWith(t, dir, secure)
		defer stop(t, s)
		if _, code := signIn(t, s, loginBody("iggy", "iggy")); code != wire.ErrInvalidCredentials {
			t.Errorf("the default password: %v", code)
		}
		dial(t, s).login("iggy", "chosen")
	})
	t.Run("cluster", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			for i := 1; i <= 3; i++ {
				f.start(i, founder(i, 3))
			}
			f.awaitReady()
			f.stop(3)
			f.start(3, founder(3, 3), secure)
			f.await("the new password", func() bool { _, code := signIn(t, f.running[1], loginBody("iggy", "chosen")); return code == 0 })
		})
	})
}

func TestResetRootPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	stop(t, startIn(t, dir))
	s, _ := startWith(t, dir, func(c *Config) { c.Root.Reset = true })
	text, err := os.ReadFile(filepath.Join(dir, "root.password"))
	if err != nil {
		t.Fatal(err)
	}
	dial(t, s).login("iggy", strings.TrimSpace(string(text)))
	if _, code := signIn(t, s, loginBody("iggy", "iggy")); code != wire.ErrInvalidCredentials {
		t.Errorf("the forgotten password: %v", code)
	}
	stop(t, s)
	s, _ = startWith(t, dir, func(c *Config) { c.Root.Reset, c.Root.Username, c.Root.Password = true, "iggy", "chosen" })
	dial(t, s).login("iggy", "chosen")
	eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(dir, "root.password"))
		return errors.Is(err, os.ErrNotExist)
	})
	stop(t, s)
}

// TestResetRootPasswordOfACluster: it is enough to start one node so.
func TestResetRootPasswordOfACluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		reset := -1
		n := startNodes(f, func(c *Config) {
			if c.ReplicaID == reset {
				c.Root.Default, c.Root.Reset = false, true
			}
		})
		reset = n.follower()
		n.halt(reset)
		n.restart(reset)
		// The others commit the reset. The node must not take the new password for an outdated one while its own catalog lags.
		free := f.fill(reset, metadataPath)
		time.Sleep(20 * time.Second)
		free()
		f.await("the node to catch up", func() bool { return n.s[reset].Condition() == wire.NodeReady })
		var password string
		eventually(t, func() bool {
			text, _ := vfs.ReadFile(f.disks[reset], filepath.Join(dataDir, "root.password"), 100)
			password = strings.TrimSpace(string(text))
			return password != ""
		})
		for _, s := range n.s {
			eventually(t, func() bool { _, code := signIn(t, s, loginBody("iggy", password)); return code == 0 })
		}
	})
}
