package server

import (
	"bytes"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// TestEveryCommandWithoutPermissions runs every command, extensions included, as a user without permissions. A new command needs a row.
// The HTTP gateway has the same table for its routes.
func TestEveryCommandWithoutPermissions(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	root := login(t, s)
	stream, topic, group := wire.ID(0), wire.ID(0), wire.ID(0)
	root.must(&wire.CreateStream{Name: "secret-stream"}, nil)
	root.must(&wire.CreateTopic{Stream: stream, Name: "secret-topic", PartitionsCount: 1}, nil)
	root.must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "secret-group"}, nil)
	root.send(stream, topic, wire.PartitionID(0), "secret-message")
	root.must(&wire.CreatePersonalAccessToken{Name: "secret-token"}, nil)
	root.must(&wire.CreateUser{Username: "secret-user", Password: "password"}, nil)
	root.must(&wire.CreateUser{Username: "alice", Password: "password"}, nil)
	alice := dial(t, s)
	alice.login("alice", "password")
	var token wire.RawToken
	alice.must(&wire.CreatePersonalAccessToken{Name: "first"}, &token)

	type row struct {
		request wire.Request
		want    wire.ErrorCode
	}
	var (
		consumer, partition = wire.SingleConsumer(wire.ID(1)), wire.SomePartition(0)

		offset = wire.GetConsumerOffset{Consumer: consumer, Stream: stream, Topic: topic, Partition: partition}
		poll   = wire.PollMessages{
			Consumer: consumer, Stream: stream, Topic: topic, Partition: partition, Strategy: wire.FromFirst(), Count: 1, AutoCommit: true,
		}
	)
	rows := []row{
		{&wire.Ping{}, 0},
		{loginBody("alice", "password"), 0},
		{tokenBody(token.Token), 0},
		{&wire.LoginUser{Username: "alice", Password: "password"}, wire.ErrInvalidFormat},
		{&wire.LoginWithPersonalAccessToken{Token: token.Token}, wire.ErrInvalidFormat},
		{&wire.GetMe{}, 0},
		{&wire.GetUser{User: wire.Name("alice")}, 0},
		{&wire.GetClusterMetadata{}, 0},
		{&wire.DescribeOptions{Scope: wire.ScopeTopic}, 0},
		{&wire.GetPersonalAccessTokens{}, 0},
		{&wire.CreatePersonalAccessToken{Name: "second"}, 0},
		{&wire.DeletePersonalAccessToken{Name: "second"}, 0},
		{&wire.DeletePersonalAccessToken{Name: "secret-token"}, wire.ErrResourceNotFound},
		{&wire.SyncConsumerGroup{Stream: stream, Topic: topic, Group: group}, 0},
		{&wire.Capabilities{Version: wire.ExtensionVersion}, 0},
		{&wire.Ticket{}, 0},
		{&wire.GetTopicActivity{}, 0},
		{&wire.GetKafkaTopics{}, 0},
		{&wire.GetTieredTopics{}, 0},
		{&wire.GetPin{Object: wire.Object{Kind: wire.ObjectUser}}, 0},
		{&wire.GetClusterInfo{}, 0},
		// The permissions on a Kafka group follow from its topics.
		{&wire.ListTransactions{}, 0},
		{&wire.DescribeTransaction{ID: "none"}, wire.ErrResourceNotFound},
		{&wire.DeleteTransactionalID{ID: "none"}, wire.ErrResourceNotFound},
		{&wire.AbortTransaction{ID: "none"}, wire.ErrResourceNotFound},
		{&wire.GetBlockedPartitions{}, 0},
		{&wire.DescribeKafkaGroups{}, 0},
		{&wire.SeekKafkaGroup{Name: "g", To: wire.SeekStart}, 0},
		{&wire.RemoveKafkaGroup{Name: "g"}, 0},
		{&wire.InitTransactor{ID: "x"}, 0},
		{&wire.CommitTransaction{ID: "x"}, 0}, // its sends and offsets need permissions
		{&wire.ResolveTransaction{ID: "x"}, 0},
		{&wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: root.client, Session: root.session}}, wire.ErrStaleClient},
		// Polls on the primary check permissions only after an attachment.
		{&wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: alice.client, Session: alice.session}}, 0},
	}
	queue := wire.QueueRef{Stream: stream, Topic: topic, Name: "q"}
	denied := []wire.Request{
		&wire.GetStats{},
		&wire.GetSnapshot{Compression: 1},
		&wire.GetClient{ClientID: 1},
		&wire.GetClients{},
		&wire.GetConnections{},
		&wire.ClusterStatus{},
		&wire.GetNodeActivity{},
		&wire.TransferLeader{},
		&wire.GetPlacement{},
		&wire.GetClusterInfo{Health: true},
		&wire.GetClusterInfo{Node: "iggy-node"},
		&wire.GetKafkaTopics{Select: wire.SelectByStream, Stream: stream, Topic: topic},
		&wire.ConfigureKafkaTopic{Name: "new", Create: true},
		&wire.ConfigureKafkaTopic{Name: "secret-stream.secret-topic"},
		&wire.DeleteRecords{Name: "secret-stream.secret-topic", Before: 1},
		&wire.GetTopicPlacement{Stream: stream, Topic: topic},
		&wire.MoveReplica{Stream: stream, Topic: topic},
		&wire.RemoveNode{},
		&wire.DiscardPartition{Stream: stream, Topic: topic},
		&wire.RecoverPartition{Stream: stream, Topic: topic},
		&wire.GetUsers{},
		&wire.ListACLs{},
		&wire.CreateACLs{},
		&wire.DeleteACLs{},
		&wire.CheckAccess{},
		&wire.ListQuotas{},
		&wire.AlterQuotas{},
		&wire.GetUserTokens{User: wire.Name("none")},
		&wire.DeleteUserTokens{User: new(wire.Name("none"))},
		&wire.GetObjectStore{},
		&wire.GetTieredTopic{Stream: stream, Topic: topic},
		&wire.GetScrub{},
		&wire.StartScrub{},
		&wire.VerifyTier{Stream: stream, Topic: topic},
		&wire.ClaimObjectStore{},
		&wire.GiveUpObject{Stream: stream, Topic: topic},
		&wire.GetMirrors{},
		&wire.PutMirror{},
		&wire.ControlMirror{},
		&wire.VerifyMirror{},
		&wire.CreateUser{Username: "new", Password: "password"},
		&wire.UpdatePermissions{User: wire.Name("alice"), Permissions: wire.RootPermissions()},
		&wire.GetStreams{},
		&wire.GetStream{Stream: stream},
		&wire.CreateStream{Name: "new"},
		&wire.UpdateStream{Stream: stream, Name: "new"},
		&wire.PurgeStream{Stream: stream},
		&wire.DeleteStream{Stream: stream},
		&wire.GetTopics{Stream: stream},
		&wire.GetTopic{Stream: stream, Topic: topic},
		&wire.IdentifyTopic{Stream: stream, Topic: topic},
		&wire.GetHolders{Stream: stream, Topic: topic},
		&wire.GetKafkaGroup{Group: wire.KafkaGroupRef{Stream: stream, Topic: topic, Name: "g"}},
		&wire.SetKafkaOffsets{Group: wire.KafkaGroupRef{Stream: stream, Topic: topic, Name: "g"}},
		&wire.DeleteKafkaGroup{Group: wire.KafkaGroupRef{Stream: stream, Topic: topic, Name: "g"}},
		&wire.GetLags{Stream: stream, Topic: topic},
		&wire.CreateTopic{Stream: stream, Name: "new"},
		&wire.UpdateTopic{Stream: stream, Topic: topic, Name: "new"},
		&wire.PurgeTopic{Stream: stream, Topic: topic},
		&wire.DeleteTopic{Stream: stream, Topic: topic},
		&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 1},
		&wire.DeletePartitions{Stream: stream, Topic: topic, PartitionsCount: 1},
		&wire.DeleteSegments{Stream: stream, Topic: topic, SegmentsCount: 1},
		&wire.GetConsumerGroups{Stream: stream, Topic: topic},
		&wire.GetConsumerGroup{Stream: stream, Topic: topic, Group: group},
		&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "new"},
		&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: group},
		&wire.LeaveConsumerGroup{Stream: stream, Topic: topic, Group: group},
		&wire.DeleteConsumerGroup{Stream: stream, Topic: topic, Group: group},
		&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: batch(t, "x")},
		&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic},
		&poll,
		&wire.PollMessagesOnPrimary{PollMessages: poll},
		&wire.AwaitMessages{PollMessages: poll},
		&wire.AwaitMessagesOnPrimary{AwaitMessages: wire.AwaitMessages{PollMessages: poll}},
		&wire.GetPollRouting{PollMessages: poll},
		&offset,
		&wire.GetConsumerOffsetRouting{GetConsumerOffset: offset},
		&wire.StoreConsumerOffset{Consumer: consumer, Stream: stream, Topic: topic, Partition: partition, Ack: wire.AckQuorum},
		&wire.DeleteConsumerOffset{Consumer: consumer, Stream: stream, Topic: topic, Partition: partition, Ack: wire.AckQuorum},
		&wire.ReceiveMessages{QueueRef: queue, Count: 1},
		&wire.AcknowledgeMessages{QueueRef: queue},
		&wire.GetQueues{QueueRef: queue},
		&wire.PutQueue{QueueRef: queue},
		&wire.ResetQueue{QueueRef: queue},
		&wire.DeleteQueue{QueueRef: queue},
		&wire.RestoreQueue{},
		&wire.ExportQueueProgress{Queue: "q"},
		&wire.RestoreQueueProgress{Queue: "q"},
		&wire.GetImportTarget{},
		&wire.ImportObjects{},
		&wire.ExportCatalog{},
		&wire.ExportMessages{MaxBytes: 1024},
		&wire.RestoreUser{},
		&wire.RestoreTopic{},
		&wire.RestoreMessages{},
	}
	for _, user := range []wire.Identifier{wire.Name("secret-user"), wire.Name("no-such-user")} { // the answer does not tell which exists
		denied = append(denied, &wire.GetUser{User: user}, &wire.UpdateUser{User: user}, &wire.DeleteUser{User: user},
			&wire.UpdatePermissions{User: user}, &wire.ChangePassword{User: user, CurrentPassword: "password", NewPassword: "another"})
	}
	for _, request := range denied {
		rows = append(rows, row{request, wire.ErrUnauthorized})
	}
	rows = append(rows, row{&wire.LogoutUser{}, 0})

	for _, info := range wire.Commands() {
		if !slices.ContainsFunc(rows, func(r row) bool {
			return r.request.Code() == info.Code && (r.want == wire.ErrUnauthorized) == (info.Auth == wire.AuthPermission)
		}) {
			t.Errorf("%s has no row that agrees with the command table: add what a user without permissions gets", info.Name)
		}
	}
	for _, r := range rows {
		if a := alice.do(r.request); a.code() != r.want || bytes.Contains(a.body, []byte("secret-")) {
			t.Errorf("%v %+v: code %d with %q, want %d and no names", r.request.Code(), r.request, a.code(), a.body, r.want)
		}
	}
}
