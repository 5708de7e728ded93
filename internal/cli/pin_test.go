package cli

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestPermissionsApplyToTheTopicThatWasLookedUp(t *testing.T) {
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create s", "topic create s scratch 1", "user create ann secret")
	conn, err := client.Connect(t.Context(), connect)
	if err != nil {
		t.Fatal(err)
	}
	inv := &invocation{ctx: t.Context(), conn: conn, globals: new(Globals)}
	defer inv.close()
	permissions, err := parsePermissions("", []string{"s#scratch:poll_messages"}, inv.idOf(conn))
	if err != nil {
		t.Fatal(err)
	}
	mustRun(t, connect, "topic delete s scratch", "topic create s payroll 1")
	if err := conn.UpdatePermissions(inv.ctx, "ann", permissions); !errors.Is(err, wire.ErrStalePin) {
		t.Errorf("the grant on a reused id: %v", err)
	}
}
