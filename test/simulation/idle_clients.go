package simulation

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/test/simulation/model"
)

var idleClientRows = []row{{name: "idle Kafka client", run: idleWithKafka}}

// addIdleClient has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addIdleClient(p *Plan) {
	if rng := rand.New(rand.NewPCG(p.Seed, 0x69646c65)); oneIn(rng, 10) {
		p.Steps = append(p.Steps, Step{Row: pick(rng, idleClientRows...).name, Target: AnyNode, Seed: rng.Uint32()})
	}
}

// idleWithKafka pauses before each request, and never reconnects. Like kafka-go and sarama, it does not greet the node when it connects.
// It runs after the recovery, when no fault can explain a closed connection.
func idleWithKafka(s *step) bool {
	s.afterRecovery(func() {
		nodes := s.reachable()
		if s.ctx.Err() != nil || len(nodes) == 0 {
			return
		}
		n := pick(s.rng, nodes...)
		conn, err := s.dialer(clientHost)(s.ctx, address(n.host, kafkaPort))
		if err == nil {
			defer conn.Close()
		}
		for i := 0; i < 2 && err == nil && sleep(s.ctx, upTo(s.rng, 25*time.Second)); i++ {
			req := &kmsg.MetadataRequest{Version: 1}
			err = cmp.Or(conn.SetDeadline(time.Now().Add(patience)), writeKafka(conn, req), readKafka(conn, req))
		}
		if err != nil && n.reachable() {
			s.fail(model.ClientsRecover, "%s does not serve a Kafka client that has been idle: %v", n.name, err)
		}
	})
	return true
}
