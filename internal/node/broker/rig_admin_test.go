package broker_test

import (
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/testbroker"
)

func init() { broker.StartWithAdmin = testbroker.Start }
