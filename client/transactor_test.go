package client

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

func TestTransactorOnAServerWithoutTransactions(t *testing.T) {
	c := newFake(t, 1).connect(t)
	ctx := within(t, time.Minute)
	_, err := c.Transactor(ctx, "x")
	if !errors.Is(err, wire.ErrFeatureUnavailable) || !strings.Contains(err.Error(), "does not support transactions") {
		t.Errorf("got %v", err)
	}
	if _, err := c.Transactor(ctx, strings.Repeat("x", 256)); !errors.Is(err, wire.ErrInvalidIdentifier) {
		t.Errorf("long id: %v", err)
	}
}
