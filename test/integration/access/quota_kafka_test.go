package access

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// kafkaServes reports whether a user's new connection gets an answer. It stays open.
func kafkaServes(n *fleet.Tenants, user string) bool {
	k := n.RawKafka(user)
	k.Login = ""
	c := k.Connect(k.Seed)
	for _, req := range []kmsg.Request{
		&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(n.RawKafka(user).Login)}, &kmsg.MetadataRequest{Version: 12},
	} {
		_, _ = c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)) // the read reports a closed connection
		if _, err := c.Receive(req); err != nil {
			return false
		}
	}
	return true
}

func TestQuotaThrottlesKafkaRequests(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		k := n.RawKafka("tenant")
		c, other := k.Connect(k.Seed), k.Connect(k.Seed)
		n.Limit(quota.Entity{ClientID: quota.Name("raw")}, quota.ProducerByteRate, 10_000)
		produce := func(version, acks int16) *kmsg.ProduceRequest {
			records := fleet.OneRecordBatch(0, -1, -1, -1, strings.Repeat("x", 50_000))
			return &kmsg.ProduceRequest{Version: version, Acks: acks, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "s.t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
			}}
		}
		call := func(what string, c *fleet.KafkaConn, req kmsg.Request, took, throttle time.Duration) kmsg.Response {
			t.Helper()
			began := time.Now()
			resp := c.Call(req)
			fleet.WantTook(t, what, began, took)
			if millis, _ := resp.(kmsg.ThrottleResponse).Throttle(); (time.Duration(millis)*time.Millisecond - throttle).Abs() > time.Second/10 {
				t.Errorf("%s: a throttle time of %d ms, want %v", what, millis, throttle)
			}
			return resp
		}
		call("a batch above the burst", c, produce(11, -1), 0, 3*time.Second)
		call("another API", c, &kmsg.MetadataRequest{Version: 12}, 0, 0)
		call("another connection", other, produce(11, -1), 3*time.Second, 5*time.Second)
		call("a version before KIP-219", c, produce(5, -1), 5*time.Second, 5*time.Second)
		c.Send(produce(11, 0))
		call("after acks=0", c, produce(11, -1), 10*time.Second, 5*time.Second)
		began := time.Now()
		if iggy := frames(n, "tenant"); !iggy.Do(iggy.SendRequest(1)).Ok() {
			t.Error("Iggy has the empty client id, and should not be throttled")
		}
		fleet.WantTook(t, "another client id", began, 0)

		n.Limit(fleet.OfTenant, quota.ConsumerByteRate, 5000)
		s := &fleet.RawSession{KafkaConn: c}
		fetch := func(positions ...fleet.Position) *kmsg.FetchRequest {
			req := s.Request(positions...)
			req.MaxBytes = 1 << 20
			return req
		}
		if resp := s.Advance(call("one batch", c, fetch(fleet.Position{Topic: "s.t", Partition: 0, Offset: 0}), 0,
			8*time.Second)); fleet.Summarize(resp) != "0:0-5*" {
			t.Errorf("the first fetch: %s", fleet.Summarize(resp))
		}
		id := s.ID
		if resp := s.Advance(call("in debt", c, fetch(fleet.Position{Topic: "s.t", Partition: 0, Offset: 1}), 2*time.Second,
			6*time.Second)); len(resp.Topics) > 0 ||
			s.ID != id {
			t.Errorf("in debt: %q in session %d, want nothing in session %d", fleet.Summarize(resp), s.ID, id)
		}
		time.Sleep(5 * time.Second)
		if resp := s.Advance(call("after the pause", c, fetch(), time.Second, 10*time.Second)); fleet.Summarize(resp) != "0:0-5*" {
			t.Errorf("the session has forgotten the refused request's offset: %q", fleet.Summarize(resp))
		}

		n.Limit(fleet.OfTenant, quota.RequestPercentage, 0.001)
		call("a request", c, &kmsg.MetadataRequest{Version: 12}, 0, 8*time.Second)
		call("a heartbeat", c, &kmsg.HeartbeatRequest{Version: 4, Group: "g"}, 0, 0)
		c.Send(&kmsg.MetadataRequest{Version: 12})
		time.Sleep(time.Second)
		began = time.Now()
		f.Stop(1)
		if took := time.Since(began); took > time.Second {
			t.Errorf("a shutdown with a waiting request took %v", took)
		}
	})
}

func TestFirstSmallProducePassesADebt(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		n.Limit(fleet.OfTenant, quota.ProducerByteRate, 10_000)
		k := n.RawKafka("tenant")
		produce := func(what string, c *fleet.KafkaConn, size int, took time.Duration) (throttleMillis int32) {
			t.Helper()
			records, began := fleet.OneRecordBatch(0, -1, -1, -1, strings.Repeat("x", size)), time.Now()
			resp := c.Call(&kmsg.ProduceRequest{Version: 11, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "s.t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
			}}).(*kmsg.ProduceResponse)
			k.Want(what, resp.Topics[0].Partitions[0].ErrorCode, nil)
			fleet.WantTook(t, what, began, took)
			return resp.ThrottleMillis
		}
		worker, job, largerJob := k.Connect(k.Seed), k.Connect(k.Seed), k.Connect(k.Seed)
		produce("the backlog", worker, 50_000, 0)
		produce("the first request", job, 3800, 0)
		produce("the second request", job, 3800, 3400*time.Millisecond)
		produce("a larger first request", largerJob, 5000, 400*time.Millisecond)
		if millis := produce("a debt of 50 s", worker, 500_000, 500*time.Millisecond); millis != 25_000 {
			t.Errorf("a throttle time of %d ms, want 25 s", millis)
		}
		time.Sleep(30 * time.Second)
		for range 13 {
			produce("a burst of 5 s", k.Connect(k.Seed), 3800, 0)
		}
		produce("a first request beyond the burst", k.Connect(k.Seed), 3800, 25100*time.Millisecond)
	})
}

// One batch of each producer takes longer than a request's timeout. The retries must not use up the quota.
func TestProducersThatTimeOutShareTheirQuota(t *testing.T) {
	const producers, batchTime = 12, 10 * time.Second
	for name, tc := range map[string]struct {
		timeout, patience time.Duration // in the request, and in the client
		closeArrives      bool
		rate              float64
		size              int
	}{
		"close arrives":            {30 * time.Second, 35 * time.Second, true, 1000, 9800},
		"close is stuck":           {30 * time.Second, 35 * time.Second, false, 1000, 9800},
		"franz-go's timeouts":      {10 * time.Second, 20 * time.Second, false, 10_000, 99_000},
		"short request.timeout.ms": {7 * time.Second, 7 * time.Second, false, 10_000, 99_000},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n := fleet.StartTenants(f)
				n.Limit(fleet.OfTenant, quota.ProducerByteRate, tc.rate)
				req := &kmsg.ProduceRequest{Version: 11, Acks: -1, TimeoutMillis: int32(tc.timeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{{
					Topic: "s.t", Partitions: []kmsg.ProduceRequestTopicPartition{
						{Records: fleet.OneRecordBatch(0, -1, -1, -1, strings.Repeat("x", tc.size))},
					},
				}}}
				var running sync.WaitGroup
				deadline := time.Now().Add(producers * batchTime)
				for i := range producers {
					running.Go(func() {
						for k := n.RawKafka("tenant"); time.Now().Before(deadline); {
							c := k.Connect(k.Seed)
							c.Send(req)
							timeout := time.AfterFunc(tc.patience, func() { _ = c.SetReadDeadline(time.Now()) })
							_, err := c.Receive(req)
							if timeout.Stop(); err == nil {
								return
							} else if tc.closeArrives {
								_ = c.Close()
							}
						}
						t.Errorf("producer %d got no acknowledgement", i)
					})
				}
				running.Wait()
				wantMessagesLater(n, producers)
			})
		})
	}
}

// quotaEntry parses "type=name,type key=value key": a type alone is the default, and a key alone a removal.
func quotaEntry(text string) (entry kmsg.AlterClientQuotasRequestEntry) {
	fields := strings.Split(text, " ")
	for part := range strings.SplitSeq(fields[0], ",") {
		entity := kmsg.AlterClientQuotasRequestEntryEntity{Type: part}
		if entityType, name, named := strings.Cut(part, "="); named {
			entity.Type, entity.Name = entityType, &name
		}
		entry.Entity = append(entry.Entity, entity)
	}
	for _, field := range fields[1:] {
		key, value, set := strings.Cut(field, "=")
		op := kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: !set}
		_, _ = fmt.Sscan(value, &op.Value) // a removal has none
		entry.Ops = append(entry.Ops, op)
	}
	return entry
}

func TestQuotaAPIsOfKafka(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		root, tenant := n.RawKafka("iggy"), n.RawKafka("tenant")
		alter := func(k *fleet.RawKafka, validateOnly bool, entries map[string]*kerr.Error) {
			t.Helper()
			req := &kmsg.AlterClientQuotasRequest{Version: 1, ValidateOnly: validateOnly}
			var texts []string
			for text := range entries {
				texts, req.Entries = append(texts, text), append(req.Entries, quotaEntry(text))
			}
			for i, e := range k.At(k.Seed).Call(req).(*kmsg.AlterClientQuotasResponse).Entries {
				k.Want(texts[i], e.ErrorCode, entries[texts[i]])
			}
		}
		type component = kmsg.DescribeClientQuotasRequestComponent
		describe := func(k *fleet.RawKafka, want string, strict bool, components ...component) {
			t.Helper()
			resp := k.At(k.Seed).Call(&kmsg.DescribeClientQuotasRequest{Strict: strict, Components: components}).(*kmsg.DescribeClientQuotasResponse)
			var got []string
			if resp.ErrorCode != 0 {
				got = append(got, kerr.TypedErrorForCode(resp.ErrorCode).Message)
			}
			for _, e := range resp.Entries {
				for _, part := range e.Entity {
					if got = append(got, part.Type); part.Name != nil {
						got[len(got)-1] += "=" + *part.Name
					}
				}
				for _, v := range e.Values {
					got = append(got, fmt.Sprint(v.Key, "=", v.Value))
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %q, want %q", strings.Join(got, " "), want)
			}
		}
		alter(tenant, false, map[string]*kerr.Error{
			"user=tenant producer_byte_rate=1": kerr.ClusterAuthorizationFailed, "user=x nope=1": kerr.ClusterAuthorizationFailed,
		})
		describe(tenant, "CLUSTER_AUTHORIZATION_FAILED", false)
		entries := map[string]*kerr.Error{
			"user=a producer_byte_rate=100 request_percentage=0.5": nil, "user=a,client-id consumer_byte_rate=7": nil,
			"ip=10.0.0.1 connection_creation_rate=5": nil, "client-id=unset producer_byte_rate": nil,
		}
		for _, invalid := range []string{
			"user=b nope=1", "user=c producer_byte_rate=0", "user=d producer_byte_rate=-1", "user=e,ip connection_creation_rate=1",
			"user=f connections_max=1", "user=g producer_byte_rate=1 producer_byte_rate", "user=h,user=i producer_byte_rate=1",
			"team=j producer_byte_rate=1", "ip=host connection_creation_rate=1", "user=twice producer_byte_rate=1",
			"user=twice request_percentage=1", "user=k consumer_byte_rate=1 producer_byte_rate=1.5",
		} {
			entries[invalid] = kerr.InvalidRequest
		}
		alter(root, true, entries)
		describe(root, "", false)
		alter(root, false, entries)
		n.Limit(quota.Entity{User: quota.Name("hidden")}, quota.ConnectionsMax, 1)
		const ofA, ofClients = "user=a producer_byte_rate=100 request_percentage=0.5", "user=a client-id consumer_byte_rate=7"
		describe(root, ofA+" "+ofClients+" ip=10.0.0.1 connection_creation_rate=5", false)
		anyUser := component{EntityType: "user", MatchType: kmsg.QuotasMatchTypeAny}
		describe(root, ofA, true, component{EntityType: "user", Match: new("a")})
		describe(root, ofClients, false, component{EntityType: "client-id", MatchType: kmsg.QuotasMatchTypeDefault})
		describe(root, "INVALID_REQUEST", false, anyUser, anyUser)
		describe(root, "INVALID_REQUEST", false, component{EntityType: "user"})
		describe(root, "INVALID_REQUEST", false, anyUser, component{EntityType: "ip", MatchType: kmsg.QuotasMatchTypeAny})
		describe(root, "UNSUPPORTED_VERSION", false, component{EntityType: "team", MatchType: kmsg.QuotasMatchTypeAny})
		alter(root, false, map[string]*kerr.Error{"user=a producer_byte_rate request_percentage": nil})
		describe(root, ofClients, false, anyUser)
	})
}

// Each producer always has a request outstanding, and one round of all takes longer than a request may wait.
func TestRetriesKeepTheirPositionInAQuota(t *testing.T) {
	const producers, round = 12, 12 * 7 * time.Second
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		n.Limit(fleet.OfTenant, quota.ProducerByteRate, 1000)
		var running sync.WaitGroup
		end := time.Now().Add(3 * round)
		repeat := func(who string, attempt func() bool) {
			running.Go(func() {
				for first := time.Now(); time.Now().Before(end); {
					passed := attempt()
					if waited := time.Since(first); waited > round*3/2 {
						t.Errorf("%s has waited %v", who, waited)
						return
					}
					if passed {
						first = time.Now()
					}
				}
			})
		}
		for i := range producers {
			req := &kmsg.ProduceRequest{Version: 8 + int16(i%2), Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
				Topic: "s.t", Partitions: []kmsg.ProduceRequestTopicPartition{
					{Records: fleet.OneRecordBatch(0, -1, -1, -1, strings.Repeat("x", 6800+i))},
				},
			}}}
			k := n.RawKafka("tenant")
			c := k.Connect(k.Seed)
			repeat(fmt.Sprint("producer ", i), func() bool {
				c.Send(req)
				_, err := c.Receive(req)
				if err != nil {
					c = k.Connect(k.Seed)
				}
				return err == nil
			})
		}
		time.Sleep(time.Second)
		iggy, do := frames(n, "tenant"), n.HTTP("tenant")
		repeat("Iggy", func() bool { return iggy.Do(iggy.SendRequest(0)).Ok() })
		repeat("HTTP", func() bool {
			resp, _ := do("POST", "/streams/s/topics/t/messages", httpMessage(10))
			return resp.StatusCode < 300
		})
		running.Wait()
	})
}
