package http

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// route is a row of the table. serve either responds, or returns the error to respond with.
type route struct {
	pattern string
	serve   func(*call) error
	public  bool // without a credential
}

const (
	ofStream = "/streams/{stream_id}"
	ofTopic  = ofStream + "/topics/{topic_id}"
)

var routes = []route{
	{"GET /ping", ping, true},
	{"GET /healthz", alive, true},
	{"GET /servingz", serving, true},
	{"GET /readyz", ready, true},
	{"GET /stats", read(func(*call) *wire.GetStats { return &wire.GetStats{} }, apijson.StatsOf), false},
	{"GET /options/{scope}", optionCatalog, false},
	{"GET /pin", getPin, false},
	{"POST /snapshot", snapshot, false},
	{"GET /cluster/metadata", read(func(*call) *wire.GetClusterMetadata { return &wire.GetClusterMetadata{} }, apijson.RosterOf), false},
	{"GET /cluster/placement", read(func(*call) *wire.GetPlacement { return &wire.GetPlacement{} }, viewPlacement), false},
	{"GET /cluster/info", read(func(*call) *wire.GetClusterInfo { return &wire.GetClusterInfo{} }, apijson.ClusterInfoOf), false},
	{"GET /cluster/health", read(func(*call) *wire.GetClusterInfo {
		return &wire.GetClusterInfo{Health: true}
	}, apijson.ClusterHealthOf), false},
	{"GET /cluster/events", listEvents, false},
	{"GET /cluster/scrub", getScrub, false},
	{"POST /cluster/scrub", startScrub, false},
	{"GET /cluster/nodes/{node}", describeNode, false},
	{"PUT /cluster/nodes/{node}/removal", removeNode, false},
	{"DELETE /cluster/nodes/{node}/removal", cancelRemoval, false},
	{"GET /metadata/changes", func(*call) error { return wire.ErrFeatureUnavailable }, false}, // Iggy 0.10's change feed
	{"GET /activity/nodes", read(func(*call) *wire.GetNodeActivity { return &wire.GetNodeActivity{} }, viewNodeActivity), false},
	{"GET /activity/streams", listTopicActivity, false},
	{"GET /activity/history", activityHistory, false},
	{"GET /consumer-groups", allGroups, false},
	{"GET /schema-registry/subjects", listSubjects, false},
	{"GET /schema-registry/subjects/{subject}", getSubject, false},
	{"GET /kafka/groups", listWholeGroups, false},
	{"GET /kafka/group", describeWholeGroup, false},
	{"GET /kafka/group/trend", kafkaGroupTrend, false},
	{"POST /kafka/group/seek", seekWholeGroup, false},
	{"DELETE /kafka/group", deleteWholeGroup, false},
	{"DELETE /kafka/group/offsets", deleteGroupOffsets, false},
	{"GET /transactions", listTransactions, false},
	{"GET /transaction", describeTransaction, false},
	{"POST /transaction/abort", abortTransaction, false},
	{"GET /blocked-partitions", listBlocked, false},
	{"GET " + ofTopic + "/blocked-partitions", listBlockedOfTopic, false},
	{"GET /connections", read(func(*call) *wire.GetConnections { return &wire.GetConnections{} }, viewConnections), false},
	{"GET /clients", read(func(*call) *wire.GetClients { return &wire.GetClients{} }, apijson.ClientsOf), false},
	{"GET /clients/{client_id}", read(func(c *call) *wire.GetClient {
		return &wire.GetClient{ClientID: c.number("client_id")}
	}, apijson.ClientDetailsOf), false},

	{"POST /users/login", login, true},
	{"POST /users/refresh-token", refresh, true},
	{"DELETE /users/logout", logout, true}, // authenticates the caller itself
	{"POST /personal-access-tokens/login", loginWithToken, true},
	{"GET /sso", listProviders, true},
	{"GET /sso/cli", listCLIClients, true},
	{"POST /sso/{provider}/begin", onCurrentNode(withProvider(beginProviderLogin, "console_url")), true},
	{"POST /sso/{provider}/finish", onCurrentNode(withProvider(finishProviderLogin, "flow", "response")), true},
	{"POST /sso/{provider}/renew", onCurrentNode(withProvider(renewProviderLogin, "session")), true},
	{"POST /sso/{provider}/logout", withProvider(endProviderLogin, "session"), true},
	{"GET /users", listUsers, false},
	{"POST /users", create(createUser, apijson.UserDetailsOf), false},
	{"GET /users/{user_id}", read(func(c *call) *wire.GetUser { return &wire.GetUser{User: c.user()} }, apijson.UserDetailsOf), false},
	{"PUT /users/{user_id}", update(wire.ScopeUser, updateUser), false},
	{"DELETE /users/{user_id}", change(func(c *call) *wire.DeleteUser { return &wire.DeleteUser{User: c.user()} }), false},
	{"PUT /users/{user_id}/password", change(changePassword), false},
	{"PUT /users/{user_id}/permissions", change(updatePermissions), false},
	{"GET /users/{user_id}/personal-access-tokens", read(userTokens, apijson.TokensOf), false},
	{"DELETE /users/{user_id}/personal-access-tokens", deleteUserTokens, false},
	{"GET /personal-access-tokens", read(func(*call) *wire.GetPersonalAccessTokens {
		return &wire.GetPersonalAccessTokens{}
	}, apijson.TokensOf), false},
	{"POST /personal-access-tokens", create(createToken, apijson.RawTokenOf), false},
	{"DELETE /personal-access-tokens/{name}", change(func(c *call) *wire.DeletePersonalAccessToken {
		return &wire.DeletePersonalAccessToken{Name: c.r.PathValue("name")}
	}), false},

	{"GET /acls", listACLs, false},
	{"POST /acls", createACLs, false},
	{"DELETE /acls", deleteACLs, false},
	{"GET /acls/check", checkAccess, false},
	{"POST /allowed-actions", allowedActions, false},
	{"GET /quotas", listQuotas, false},
	{"PUT /quotas", alterQuotas, false},

	{"GET /tier", getObjectStore, false},
	{"POST /tier/claim", claimObjectStore, false},
	{"GET /tier/topics", read(getTieredTopics, apijson.TieredTopicsOf), false},
	{"GET " + ofTopic + "/tier", read(getTieredTopic, apijson.TieredTopicOf), false},
	{"POST " + ofTopic + "/tier/verify", verifyTier, false},

	{"GET /mirrors", listMirrors, false},
	{"POST /mirrors", putMirror, false},
	{"GET /mirrors/{name}", getMirror, false},
	{"PUT /mirrors/{name}", putMirror, false},
	{"DELETE /mirrors/{name}", controlMirror(wire.MirrorDelete), false},
	{"POST /mirrors/{name}/pause", controlMirror(wire.MirrorPause), false},
	{"POST /mirrors/{name}/resume", controlMirror(wire.MirrorResume), false},
	{"POST /mirrors/{name}/promote", controlMirror(wire.MirrorPromote), false},
	{"POST /mirrors/{name}/failover", controlMirror(wire.MirrorFailover), false},
	{"POST /mirrors/{name}/verify", verifyMirror, false},

	{"GET /kafka/topics", read(func(*call) *wire.GetKafkaTopics { return &wire.GetKafkaTopics{} }, apijson.KafkaTopicsOf), false},
	{"POST /kafka/topics", createKafkaTopic, false},
	{"GET " + ofKafkaTopic, read(describeKafkaTopic, viewKafkaTopic), false},
	{"DELETE " + ofKafkaTopic, deleteKafkaTopic, false},
	{"GET " + ofKafkaTopic + "/configs", getKafkaConfigs, false},
	{"PUT " + ofKafkaTopic + "/configs", alterKafkaConfigs, false},
	{"POST " + ofKafkaTopic + "/configs/preview", previewKafkaConfigs, false},
	{"DELETE " + ofKafkaTopic + "/partitions/{partition_id}/records", deleteRecords, false},

	{"GET /streams", readList(func(*call) *wire.GetStreams { return &wire.GetStreams{} }, apijson.StreamsOf), false},
	{"POST /streams", create(createStream, apijson.StreamDetailsOf), false},
	{"GET " + ofStream, read(func(c *call) *wire.GetStream { return &wire.GetStream{Stream: c.stream()} }, apijson.StreamDetailsOf), false},
	{"PUT " + ofStream, update(wire.ScopeStream, updateStream), false},
	{"DELETE " + ofStream, change(func(c *call) *wire.DeleteStream { return &wire.DeleteStream{Stream: c.stream()} }), false},
	{"DELETE " + ofStream + "/purge", change(func(c *call) *wire.PurgeStream { return &wire.PurgeStream{Stream: c.stream()} }), false},
	{"GET " + ofStream + "/topics", readList(func(c *call) *wire.GetTopics {
		return &wire.GetTopics{Stream: c.stream()}
	}, apijson.TopicsOf), false},
	{"POST " + ofStream + "/topics", postTopic, false},
	{"GET " + ofTopic, read(func(c *call) *wire.GetTopic {
		return &wire.GetTopic{Stream: c.stream(), Topic: c.topic()}
	}, apijson.TopicDetailsOf), false},
	{"PUT " + ofTopic, putTopic, false},
	{"DELETE " + ofTopic, change(func(c *call) *wire.DeleteTopic { return &wire.DeleteTopic{Stream: c.stream(), Topic: c.topic()} }), false},
	{"DELETE " + ofTopic + "/purge", change(func(c *call) *wire.PurgeTopic {
		return &wire.PurgeTopic{Stream: c.stream(), Topic: c.topic()}
	}), false},
	{"GET " + ofTopic + "/partitions", listPartitions, false},
	{"POST " + ofTopic + "/partitions", createPartitions, false},
	{"DELETE " + ofTopic + "/partitions", change(func(c *call) *wire.DeletePartitions {
		return &wire.DeletePartitions{Stream: c.stream(), Topic: c.topic(), PartitionsCount: uint32(c.query("partitions_count", 32))}
	}), false},
	{"DELETE " + ofTopic + "/partitions/{partition_id}", change(func(c *call) *wire.DeleteSegments {
		return &wire.DeleteSegments{
			Stream: c.stream(), Topic: c.topic(), PartitionID: c.number("partition_id"), SegmentsCount: uint32(c.query("segments_count", 32)),
		}
	}), false},

	{"PUT " + ofTopic + "/partitions/{partition_id}/primary", movePrimary, false},
	{"PUT " + ofTopic + "/partitions/{partition_id}/move", moveReplica, false},
	{"DELETE " + ofTopic + "/partitions/{partition_id}/move", cancelMove, false},
	{"GET " + ofTopic + "/placement", read(func(c *call) *wire.GetTopicPlacement {
		return &wire.GetTopicPlacement{Stream: c.stream(), Topic: c.topic()}
	}, apijson.TopicPlacementOf), false},

	{"GET /queues", listAllQueues, false},
	{"GET " + ofTopic + "/queues", listQueues, false},
	{"POST " + ofTopic + "/queues", createQueue, false},
	{"GET " + ofQueue, getQueue, false},
	{"PUT " + ofQueue, putQueue, false},
	{"DELETE " + ofQueue, deleteQueue, false},
	{"POST " + ofQueue + "/reset", resetQueue, false},
	{"POST " + ofQueue + "/receive", receiveMessages, false},
	{"POST " + ofQueue + "/acknowledge", acknowledgeMessages, false},
	{"GET " + ofQueue + "/scheduled", listScheduled, false},
	{"POST " + ofQueue + "/cancel", cancelScheduled, false},
	{"POST " + ofQueue + "/retry", retryDead, false},
	{"POST " + ofQueue + "/discard", discardDead, false},

	{"POST /transactions", commitTransaction, false},
	{"POST /transactions/init", initTransactor, false},
	{"POST /transactions/resolve", resolveTransaction, false},
	{"POST " + ofTopic + "/messages", produce, false},
	{"POST " + ofTopic + "/records", produceRecord, false},
	{"POST " + ofTopic + "/replay", replayDeadLetters, false},
	{"GET " + ofTopic + "/messages", poll, false},
	{"GET " + ofTopic + "/messages/deferred", deferredPoll, false},
	{"POST " + ofTopic + "/messages/deferred", deferredPoll, false},
	{"GET " + ofTopic + "/messages/search", browse, false},
	{"GET " + ofTopic + "/consumers", consumers, false},
	{"POST " + ofTopic + "/consumers/reset", resetConsumer, false},
	{"GET " + ofTopic + "/kafka-group", getKafkaGroup, false},
	{"DELETE " + ofTopic + "/kafka-group", deleteKafkaGroup, false},
	{"GET " + ofTopic + "/consumer-offsets", read(func(c *call) *wire.GetConsumerOffset {
		return &wire.GetConsumerOffset{
			Consumer: c.queryConsumer(), Stream: c.stream(), Topic: c.topic(),
			Partition: wire.SomePartition(uint32(c.query("partition_id", 32, 0))),
		}
	}, apijson.OffsetOf), false},
	{"PUT " + ofTopic + "/consumer-offsets", storeOffset, false},
	{"DELETE " + ofTopic + "/consumer-offsets/{consumer_id}", deleteOffset, false},
	{"GET " + ofTopic + "/consumer-groups", readList(func(c *call) *wire.GetConsumerGroups {
		return &wire.GetConsumerGroups{Stream: c.stream(), Topic: c.topic()}
	}, apijson.GroupsOf), false},
	{"POST " + ofTopic + "/consumer-groups", create(func(c *call) *wire.CreateConsumerGroup {
		return &wire.CreateConsumerGroup{Stream: c.stream(), Topic: c.topic(), Name: c.name()}
	}, apijson.GroupDetailsOf), false},
	{"GET " + ofTopic + "/consumer-groups/{group_id}", read(func(c *call) *wire.GetConsumerGroup {
		return &wire.GetConsumerGroup{Stream: c.stream(), Topic: c.topic(), Group: c.id("group_id")}
	}, apijson.GroupDetailsOf), false},
	{"GET " + ofTopic + "/consumer-groups/{group_id}/trend", iggyGroupTrend, false},
	{"DELETE " + ofTopic + "/consumer-groups/{group_id}", change(func(c *call) *wire.DeleteConsumerGroup {
		return &wire.DeleteConsumerGroup{Stream: c.stream(), Topic: c.topic(), Group: c.id("group_id")}
	}), false},
}

// read answers with what the broker knows.
func read[Q wire.Request, R wire.Reply, V any](decode func(*call) Q, view func(R) V) func(*call) error {
	return func(c *call) error {
		q := decode(c)
		if c.err != nil {
			return c.err
		}
		if here, err := c.consistent(); !here {
			return err
		}
		reply, err := c.get(q)
		if err != nil {
			return err
		}
		return c.json(c.complete(view(reply.(R))))
	}
}

// change has the metadata changed.
func change[Q wire.Request](decode func(*call) Q) func(*call) error {
	return func(c *call) error {
		if _, err := c.change(decode(c)); err != nil {
			return err
		}
		return c.empty(http.StatusNoContent)
	}
}

// create is a change that is answered with what it made.
func create[Q wire.Request, T, V any, R interface {
	*T
	wire.Reply
}](decode func(*call) Q, view func(R) V) func(*call) error {
	return func(c *call) error {
		o, err := c.change(decode(c))
		if err != nil {
			return err
		}
		reply := R(new(T))
		if err := reply.Decode(o.Reply); err != nil {
			return err
		}
		return c.json(c.complete(view(reply)))
	}
}

func (c *call) change(q wire.Request) (broker.Outcome, error) {
	if c.err != nil {
		return broker.Outcome{}, c.err
	}
	if code := misnamed(q); code != 0 {
		return broker.Outcome{}, code
	}
	defer c.watchClient()()
	outcome, err := c.client.change(c.who, c.pins, q)
	return outcome, c.client.broker.StaleAccessOf(c.who).ExplainTiering(q, err)
}

func ping(c *call) error {
	write(c.w, http.StatusOK, "text/plain; charset=utf-8", []byte("pong"))
	return nil
}

func describeOptions(c *call) *wire.DescribeOptions {
	scopes := map[string]wire.OptionScope{"topic": wire.ScopeTopic, "stream": wire.ScopeStream, "user": wire.ScopeUser}
	scope, ok := scopes[c.r.PathValue("scope")]
	if !ok {
		c.refuse(wire.ErrInvalidCommand)
	}
	return &wire.DescribeOptions{Scope: scope}
}

// snapshot answers with a diagnostic archive.
func snapshot(c *call) error {
	var b apijson.Snapshot
	c.body(&b, "compression", "snapshot_types")
	q := b.Wire()
	if c.err == nil && (q.Compression == 0 || slices.Contains(q.Types, 0)) {
		c.refuse(&unreadable{http.StatusUnprocessableEntity, "compression or snapshot_types has an unknown name"})
	}
	reply, err := ask[*wire.Snapshot](c, q)
	if errors.Is(err, wire.ErrFeatureUnavailable) {
		return &problem{http.StatusNotImplemented, "feature_unavailable", "compression must be Stored or Deflated, got " + b.Compression}
	}
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Disposition", time.Now().UTC().Format(`attachment; filename="iggy_snapshot_20060102_150405.zip"`))
	write(c.w, http.StatusOK, "application/zip", reply.ZIP)
	return nil
}

// name reads a body that is nothing but a name.
func (c *call) name() string {
	var b struct{ Name string }
	c.body(&b, "name")
	return b.Name
}

// options reads those of a request.
func options(given map[string]string) (o wire.Options) {
	for key, value := range given {
		o = append(o, wire.Option{Key: key, Value: wire.StringValue(value)})
	}
	return o
}

func updateStream(c *call) *wire.UpdateStream {
	var b struct {
		Name    string
		Options map[string]streamOption
	}
	c.body(&b, "name")
	given := map[string]string{}
	for key, o := range b.Options {
		if o.value != nil {
			given[key] = *o.value
		}
	}
	return &wire.UpdateStream{Stream: c.stream(), Name: b.Name, Options: options(given)}
}

func createPartitions(c *call) error {
	var b struct {
		Count uint32 `json:"partitions_count"`
	}
	c.body(&b, "partitions_count")
	if _, err := c.change(&wire.CreatePartitions{Stream: c.stream(), Topic: c.topic(), PartitionsCount: b.Count}); err != nil {
		return err
	}
	return c.empty(http.StatusOK)
}
