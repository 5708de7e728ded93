package backup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func denyTopic(user, operation, topic string) wire.ACL {
	return wire.ACL{
		ResourceType: "TOPIC", PatternType: "LITERAL", Name: topic, Principal: "User:" + user, Host: "*",
		Operation: operation, Permission: "DENY",
	}
}

// connectOperator creates a user with all permissions who, unlike root, is subject to ACLs.
func connectOperator(t *testing.T, s *whippettest.Server, root *client.Client) *client.Client {
	t.Helper()
	_, err := root.CreateUser(t.Context(), wire.CreateUser{
		Username: "operator", Password: "secret", Status: wire.UserActive, Permissions: wire.RootPermissions(),
	})
	must(t, err)
	address := strings.Replace(s.ConnectionString(), whippettest.Username+":"+whippettest.Password, "operator:secret", 1)
	c, err := client.Connect(t.Context(), address)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestACLsAreBackedUpAndRestored(t *testing.T) {
	t.Parallel()
	source := whippettest.Start(t)
	root, v := connect(t, source), inDirectory(t)
	shop(t, root)
	operator := connectOperator(t, source, root)
	acls := []wire.ACL{denyTopic("operator", "READ", "shop.bills"), denyTopic("bob", "ALL", "shop.orders")}
	acls[1].Host = "a host name, which Kafka stores too"
	for i := range 200 { // more than one frame of the target
		acls = append(acls, denyTopic("gone", "WRITE", fmt.Sprint(strings.Repeat("x", 1000), i)))
	}
	_, err := root.CreateACLs(t.Context(), wire.CreateACLs{ACLs: acls, Lenient: true})
	must(t, err)
	if _, err := Create(t.Context(), operator, v, small); !errors.Is(err, wire.ErrUnauthorized) {
		t.Errorf("backup with an empty topic denied: %v", err)
	}
	m := create(t, root, v)

	target := connect(t, whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Bus.MaxMessage = smallFrame })))
	for range 2 { // a restore can be repeated
		must(t, Restore(t.Context(), target, v, m))
	}
	want, err := root.ACLs(t.Context(), wire.ACL{})
	must(t, err)
	if got, err := target.ACLs(t.Context(), wire.ACL{}); err != nil || len(got) != len(acls) || !slices.Equal(got, want) {
		t.Errorf("restored %d of %d ACLs: %v", len(got), len(acls), err)
	}
	_, err = target.DeleteACLs(t.Context(), acls[0])
	must(t, err)
	if err := Restore(t.Context(), target, v, m); err == nil || !strings.Contains(err.Error(), "was deleted after an earlier restore") {
		t.Errorf("restore after an ACL was removed: %v", err)
	}
}

// Until its inactive user is restored, a revoked certificate logs in as a new user, to which an allow would apply.
func TestAllowsAreRestoredAfterTheUsers(t *testing.T) {
	t.Parallel()
	root, v := connect(t, whippettest.Start(t)), inDirectory(t)
	_, err := root.CreateUser(t.Context(), wire.CreateUser{Username: "CN=revoked", Status: wire.UserInactive})
	must(t, err)
	acls := []wire.ACL{denyTopic("CN=revoked", "READ", "a"), denyTopic("CN=revoked", "READ", "b")}
	acls[0].Permission = "ALLOW"
	_, err = root.CreateACLs(t.Context(), wire.CreateACLs{ACLs: acls})
	must(t, err)

	target := connect(t, whippettest.Start(t))
	must(t, Restore(t.Context(), target, v, create(t, root, v)))
	cat, _, err := export(t.Context(), target)
	must(t, err)
	if restored := cat.UserByName("CN=revoked").Revision; cat.ACLs().Len() != 2 || cat.Index() <= restored {
		t.Errorf("%d ACLs; the user was restored by entry %d, and the last change is entry %d", cat.ACLs().Len(), restored, cat.Index())
	}
}
