package accesscmd

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestPermissionsApplyToTheTopicThatWasLookedUp(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, err := client.Connect(t.Context(), whippettest.Start(t).ConnectionString())
	check(conn, err)
	check(conn.CreateStream(t.Context(), "s"))
	check(conn.CreateTopic(t.Context(), "s", "scratch", client.TopicConfig{Partitions: 1}))
	check(conn.CreateUser(t.Context(), wire.CreateUser{Username: "ann", Password: "secret", Status: wire.UserActive}))
	inv := &core.Invocation{Ctx: t.Context(), Conn: conn, Globals: new(core.Globals)}
	defer inv.Close()
	permissions, err := parsePermissions("", []string{"s#scratch:poll_messages"}, newIDOf(inv, conn))
	if err != nil {
		t.Fatal(err)
	}
	check(nil, conn.DeleteTopic(t.Context(), "s", "scratch"))
	check(conn.CreateTopic(t.Context(), "s", "payroll", client.TopicConfig{Partitions: 1}))
	if err := conn.UpdatePermissions(inv.Ctx, "ann", permissions); !errors.Is(err, wire.ErrStalePin) {
		t.Errorf("the grant on a reused id: %v", err)
	}
}
