package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func tokenBody(token string) *wire.LoginRegisterWithPat {
	return &wire.LoginRegisterWithPat{Version: loginBody("", "").Version, Token: token}
}

// TestUsersOnEveryNode: what is changed about a user on one node counts on the others for the next command.
func TestUsersOnEveryNode(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		root := n.login(0)
		all := wire.RootPermissions()
		off, on := wire.UserInactive, wire.UserActive
		for round := range 10 {
			name := fmt.Sprint("bob", round)
			user, at := wire.Name(name), n.s[1+round%2]
			root.must(&wire.CreateUser{Username: name, Password: "secret"}, nil)
			bob, code := signIn(t, at, loginBody(name, "secret"))
			if code != 0 {
				t.Fatalf("login right after the user was created: %v", code)
			}
			bob.want(&wire.GetStreams{}, wire.ErrUnauthorized)
			root.must(&wire.UpdatePermissions{User: user, Permissions: all}, nil)
			bob.must(&wire.GetStreams{}, nil)
			root.must(&wire.UpdateUser{User: user, Status: &off}, nil)
			bob.want(&wire.GetStreams{}, wire.ErrUnauthorized)
			root.must(&wire.UpdateUser{User: user, Status: &on}, nil)

			var token wire.RawToken
			bob.want(&wire.CreatePersonalAccessToken{Name: "t"}, wire.ErrUnauthorized) // its login precedes the deactivation
			bob.login(name, "secret")
			bob.must(&wire.CreatePersonalAccessToken{Name: "t"}, &token)
			bob.must(&wire.ChangePassword{User: user, CurrentPassword: "secret", NewPassword: "other"}, nil)
			bob.must(&wire.GetStreams{}, nil)
			byToken, code := signIn(t, n.s[0], tokenBody(token.Token))
			if code != 0 {
				t.Fatalf("login with a new token on another node: %v", code)
			}
			if _, code := signIn(t, n.s[0], loginBody(name, "other")); code != 0 {
				t.Fatalf("login with the new password on another node: %v", code)
			}
			bob.must(&wire.DeletePersonalAccessToken{Name: "t"}, nil)
			byToken.want(&wire.GetStreams{}, wire.ErrUnauthenticated)
			root.must(&wire.DeleteUser{User: user}, nil)
			bob.want(&wire.GetStreams{}, wire.ErrUnauthorized)
			if round > 2 {
				continue // refusals come later and later
			}
			if _, code := signIn(t, n.s[0], tokenBody(token.Token)); code != wire.ErrInvalidPersonalAccessToken {
				t.Fatalf("login with a deleted token: %v", code)
			}
		}
	})
}

// TestUsersOutliveARestart, and nothing secret is on the disk.
func TestUsersOutliveARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startIn(t, dir)
	root := login(t, s)
	root.must(&wire.CreateUser{Username: "bob", Password: "first-password"}, nil)
	root.must(&wire.ChangePassword{User: wire.Name("bob"), CurrentPassword: "first-password", NewPassword: "second-password"}, nil)
	var token wire.RawToken
	root.must(&wire.CreatePersonalAccessToken{Name: "t"}, &token)
	stop(t, s)
	s = startIn(t, dir)
	if _, code := signIn(t, s, loginBody("bob", "first-password")); code != wire.ErrInvalidCredentials {
		t.Errorf("the old password: %v", code)
	}
	if _, code := signIn(t, s, loginBody("bob", "second-password")); code != 0 {
		t.Errorf("the new password: %v", code)
	}
	if _, code := signIn(t, s, tokenBody(token.Token)); code != 0 {
		t.Errorf("the token: %v", code)
	}
	stop(t, s)
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, secret := range []string{"first-password", "second-password", token.Token} {
			if strings.Contains(string(content), secret) {
				t.Errorf("%s is in %s", secret, path)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
