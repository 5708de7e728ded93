package kafka

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// The creation of a user costs about as much as a login, so the logins form a backlog that is longer than the queue's limit of 5 s.
func TestKafkaJSWaitsForItsLogin(t *testing.T) {
	t.Setenv("GOMAXPROCS", "2") // the node hashes one password at a time
	c := startWhippet(t, 1)
	var users []string
	for began := time.Now(); time.Since(began) < 10*time.Second; {
		name := fmt.Sprint("user", len(users))
		c.createTenant(t, name)
		users = append(users, name)
	}
	run(t, "", slices.Concat(nodeJS("logins_kafkajs.cjs")(t), []string{c.brokers, tenantPassword}, users)...)
}
