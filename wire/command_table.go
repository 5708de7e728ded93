package wire

// Auth is the authorization that a command requires.
type Auth uint8

// Authorization classes.
const (
	// AuthNone commands need no session.
	AuthNone Auth = iota
	// AuthSession commands need a session.
	AuthSession
	// AuthPermission commands need a session and a permission.
	AuthPermission
)

// Replication is where a command is replicated.
type Replication uint8

// Replication classes.
const (
	// ReplicationNone commands are reads.
	ReplicationNone Replication = iota
	// ReplicationMetadata commands go through the metadata log.
	ReplicationMetadata
	// ReplicationPartition commands go through the partition's log.
	ReplicationPartition
	// ReplicationSession commands are session operations in the metadata log.
	ReplicationSession
)

// CommandInfo is a row of the command table.
type CommandInfo struct {
	Code        Code
	Name        string // as in the protocol's table
	Registry    string // the registry name, for logs and metrics
	Operation   Operation
	Auth        Auth
	Self        bool // the permission is not needed for the caller's own account
	Replication Replication
	Legacy      bool // recognized only to be rejected
	New         func() Request
}

// protocol is the command table of one version. Another version would be another value of this type, which a connection that negotiated it
// at login would use instead of the package's functions.
type protocol struct {
	version  Version
	commands []CommandInfo // sorted by code
	codes    [256]Code     // by operation; 0 = none
}

// index finds the row of a code, or -1.
func (p *protocol) index(c Code) int {
	lo, hi := 0, len(p.commands)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if p.commands[mid].Code < c {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo < len(p.commands) && p.commands[lo].Code == c {
		return lo
	}
	return -1
}

func (p *protocol) byOperation(o Operation) Code { return p.codes[o] }

// NewRequest returns an empty request of a command, to decode into.
func NewRequest(c Code) (Request, bool) {
	i := v0_11.index(c)
	if i < 0 {
		return nil, false
	}
	return v0_11.commands[i].New(), true
}

// v0_11 is the table of protocol 0.11.0 with our extensions. It is never written.
var v0_11 = protocol{version: CurrentVersion, commands: []CommandInfo{
	{Code: CodePing, Name: "Ping", Registry: "ping",
		Operation: OpNonReplicated, Auth: AuthNone, Replication: ReplicationNone,
		New: func() Request { return new(Ping) }},
	{Code: CodeGetStats, Name: "GetStats", Registry: "stats",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetStats) }},
	{Code: CodeGetSnapshot, Name: "GetSnapshot", Registry: "snapshot",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetSnapshot) }},
	{Code: CodeGetClusterMetadata, Name: "GetClusterMetadata", Registry: "cluster.metadata",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(GetClusterMetadata) }},
	{Code: CodeDescribeOptions, Name: "DescribeOptions", Registry: "options.describe",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(DescribeOptions) }},
	{Code: CodeAttachConsumerSession, Name: "AttachConsumerSession", Registry: "consumer_session.attach",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(AttachConsumerSession) }},
	{Code: CodeGetMe, Name: "GetMe", Registry: "me",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(GetMe) }},
	{Code: CodeGetClient, Name: "GetClient", Registry: "client.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetClient) }},
	{Code: CodeGetClients, Name: "GetClients", Registry: "client.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetClients) }},
	{Code: CodeGetUser, Name: "GetUser", Registry: "user.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone, Self: true,
		New: func() Request { return new(GetUser) }},
	{Code: CodeGetUsers, Name: "GetUsers", Registry: "user.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetUsers) }},
	{Code: CodeCreateUser, Name: "CreateUser", Registry: "user.create",
		Operation: OpCreateUser, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(CreateUser) }},
	{Code: CodeDeleteUser, Name: "DeleteUser", Registry: "user.delete",
		Operation: OpDeleteUser, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(DeleteUser) }},
	{Code: CodeUpdateUser, Name: "UpdateUser", Registry: "user.update",
		Operation: OpUpdateUser, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(UpdateUser) }},
	{Code: CodeUpdatePermissions, Name: "UpdatePermissions", Registry: "user.permissions",
		Operation: OpUpdatePermissions, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(UpdatePermissions) }},
	{Code: CodeChangePassword, Name: "ChangePassword", Registry: "user.password",
		Operation: OpChangePassword, Auth: AuthPermission, Replication: ReplicationMetadata, Self: true,
		New: func() Request { return new(ChangePassword) }},
	{Code: CodeLoginUser, Name: "LoginUser", Registry: "user.login",
		Operation: OpNonReplicated, Auth: AuthNone, Replication: ReplicationNone, Legacy: true,
		New: func() Request { return new(LoginUser) }},
	{Code: CodeLogoutUser, Name: "LogoutUser", Registry: "user.logout",
		Operation: OpLogout, Auth: AuthSession, Replication: ReplicationSession,
		New: func() Request { return new(LogoutUser) }},
	{Code: CodeLoginRegister, Name: "LoginRegister", Registry: "user.login_register",
		Operation: OpRegister, Auth: AuthNone, Replication: ReplicationSession,
		New: func() Request { return new(LoginRegister) }},
	{Code: CodeGetPersonalAccessTokens, Name: "GetPersonalAccessTokens", Registry: "personal_access_token.list",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(GetPersonalAccessTokens) }},
	{Code: CodeCreatePersonalAccessToken, Name: "CreatePersonalAccessToken", Registry: "personal_access_token.create",
		Operation: OpCreatePersonalAccessToken, Auth: AuthSession, Replication: ReplicationMetadata,
		New: func() Request { return new(CreatePersonalAccessToken) }},
	{Code: CodeDeletePersonalAccessToken, Name: "DeletePersonalAccessToken", Registry: "personal_access_token.delete",
		Operation: OpDeletePersonalAccessToken, Auth: AuthSession, Replication: ReplicationMetadata,
		New: func() Request { return new(DeletePersonalAccessToken) }},
	{Code: CodeLoginWithPersonalAccessToken, Name: "LoginWithPersonalAccessToken", Registry: "personal_access_token.login",
		Operation: OpNonReplicated, Auth: AuthNone, Replication: ReplicationNone, Legacy: true,
		New: func() Request { return new(LoginWithPersonalAccessToken) }},
	{Code: CodeLoginRegisterWithPat, Name: "LoginRegisterWithPat", Registry: "user.login_register_with_pat",
		Operation: OpRegister, Auth: AuthNone, Replication: ReplicationSession,
		New: func() Request { return new(LoginRegisterWithPat) }},
	{Code: CodePollMessages, Name: "PollMessages", Registry: "message.poll",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(PollMessages) }},
	{Code: CodeSendMessages, Name: "SendMessages", Registry: "message.send",
		Operation: OpSendMessages, Auth: AuthPermission, Replication: ReplicationPartition,
		New: func() Request { return new(SendMessages) }},
	{Code: CodeFlushUnsavedBuffer, Name: "FlushUnsavedBuffer", Registry: "message.flush_unsaved_buffer",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(FlushUnsavedBuffer) }},
	{Code: CodeGetPollRouting, Name: "GetPollRouting", Registry: "message.poll_routing",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetPollRouting) }},
	{Code: CodePollMessagesOnPrimary, Name: "PollMessagesOnPrimary", Registry: "message.poll_primary",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(PollMessagesOnPrimary) }},
	{Code: CodeGetConsumerOffset, Name: "GetConsumerOffset", Registry: "consumer_offset.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetConsumerOffset) }},
	{Code: CodeStoreConsumerOffset, Name: "StoreConsumerOffset", Registry: "consumer_offset.store",
		Operation: OpStoreConsumerOffset, Auth: AuthPermission, Replication: ReplicationPartition,
		New: func() Request { return new(StoreConsumerOffset) }},
	{Code: CodeDeleteConsumerOffset, Name: "DeleteConsumerOffset", Registry: "consumer_offset.delete",
		Operation: OpDeleteConsumerOffset, Auth: AuthPermission, Replication: ReplicationPartition,
		New: func() Request { return new(DeleteConsumerOffset) }},
	{Code: CodeGetConsumerOffsetRouting, Name: "GetConsumerOffsetRouting", Registry: "consumer_offset.routing",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetConsumerOffsetRouting) }},
	{Code: CodeGetStream, Name: "GetStream", Registry: "stream.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetStream) }},
	{Code: CodeGetStreams, Name: "GetStreams", Registry: "stream.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetStreams) }},
	{Code: CodeCreateStream, Name: "CreateStream", Registry: "stream.create",
		Operation: OpCreateStream, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(CreateStream) }},
	{Code: CodeDeleteStream, Name: "DeleteStream", Registry: "stream.delete",
		Operation: OpDeleteStream, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(DeleteStream) }},
	{Code: CodeUpdateStream, Name: "UpdateStream", Registry: "stream.update",
		Operation: OpUpdateStream, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(UpdateStream) }},
	{Code: CodePurgeStream, Name: "PurgeStream", Registry: "stream.purge",
		Operation: OpPurgeStream, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(PurgeStream) }},
	{Code: CodeGetTopic, Name: "GetTopic", Registry: "topic.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetTopic) }},
	{Code: CodeGetTopics, Name: "GetTopics", Registry: "topic.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetTopics) }},
	{Code: CodeCreateTopic, Name: "CreateTopic", Registry: "topic.create",
		Operation: OpCreateTopic, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(CreateTopic) }},
	{Code: CodeDeleteTopic, Name: "DeleteTopic", Registry: "topic.delete",
		Operation: OpDeleteTopic, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(DeleteTopic) }},
	{Code: CodeUpdateTopic, Name: "UpdateTopic", Registry: "topic.update",
		Operation: OpUpdateTopic, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(UpdateTopic) }},
	{Code: CodePurgeTopic, Name: "PurgeTopic", Registry: "topic.purge",
		Operation: OpPurgeTopic, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(PurgeTopic) }},
	{Code: CodeCreatePartitions, Name: "CreatePartitions", Registry: "partition.create",
		Operation: OpCreatePartitions, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(CreatePartitions) }},
	{Code: CodeDeletePartitions, Name: "DeletePartitions", Registry: "partition.delete",
		Operation: OpDeletePartitions, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(DeletePartitions) }},
	{Code: CodeDeleteSegments, Name: "DeleteSegments", Registry: "segment.delete",
		Operation: OpDeleteSegments, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(DeleteSegments) }},
	{Code: CodeGetConsumerGroup, Name: "GetConsumerGroup", Registry: "consumer_group.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetConsumerGroup) }},
	{Code: CodeGetConsumerGroups, Name: "GetConsumerGroups", Registry: "consumer_group.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetConsumerGroups) }},
	{Code: CodeCreateConsumerGroup, Name: "CreateConsumerGroup", Registry: "consumer_group.create",
		Operation: OpCreateConsumerGroup, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(CreateConsumerGroup) }},
	{Code: CodeDeleteConsumerGroup, Name: "DeleteConsumerGroup", Registry: "consumer_group.delete",
		Operation: OpDeleteConsumerGroup, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(DeleteConsumerGroup) }},
	{Code: CodeJoinConsumerGroup, Name: "JoinConsumerGroup", Registry: "consumer_group.join",
		Operation: OpJoinConsumerGroup, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(JoinConsumerGroup) }},
	{Code: CodeLeaveConsumerGroup, Name: "LeaveConsumerGroup", Registry: "consumer_group.leave",
		Operation: OpLeaveConsumerGroup, Auth: AuthPermission, Replication: ReplicationMetadata,
		New: func() Request { return new(LeaveConsumerGroup) }},
	{Code: CodeSyncConsumerGroup, Name: "SyncConsumerGroup", Registry: "consumer_group.sync",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(SyncConsumerGroup) }},
	{Code: CodeCapabilities, Name: "Capabilities", Registry: "whippet.capabilities",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(Capabilities) }},
	{Code: CodeTicket, Name: "Ticket", Registry: "whippet.ticket",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(Ticket) }},
	{Code: CodeTransferLeader, Name: "TransferLeader", Registry: "whippet.leader.transfer",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(TransferLeader) }},
	{Code: CodeClusterStatus, Name: "ClusterStatus", Registry: "whippet.cluster.status",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(ClusterStatus) }},
	{Code: CodeGetHolders, Name: "GetHolders", Registry: "whippet.topic.holders",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetHolders) }},
	{Code: CodeGetLags, Name: "GetLags", Registry: "whippet.topic.lags",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetLags) }},
	{Code: CodeAwaitMessages, Name: "AwaitMessages", Registry: "whippet.message.await",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(AwaitMessages) }},
	{Code: CodeAwaitMessagesOnPrimary, Name: "AwaitMessagesOnPrimary", Registry: "whippet.message.await_primary",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(AwaitMessagesOnPrimary) }},
	{Code: CodeExportCatalog, Name: "ExportCatalog", Registry: "whippet.catalog.export",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(ExportCatalog) }},
	{Code: CodeExportMessages, Name: "ExportMessages", Registry: "whippet.message.export",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(ExportMessages) }},
	{Code: CodeRestoreUser, Name: "RestoreUser", Registry: "whippet.user.restore",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(RestoreUser) }},
	{Code: CodeRestoreTopic, Name: "RestoreTopic", Registry: "whippet.topic.restore",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(RestoreTopic) }},
	{Code: CodeRestoreMessages, Name: "RestoreMessages", Registry: "whippet.message.restore",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(RestoreMessages) }},
	{Code: CodeGetNodeActivity, Name: "GetNodeActivity", Registry: "whippet.node.activity",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetNodeActivity) }},
	{Code: CodeGetTopicActivity, Name: "GetTopicActivity", Registry: "whippet.topic.activity",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(GetTopicActivity) }},
	{Code: CodeIdentifyTopic, Name: "IdentifyTopic", Registry: "whippet.topic.identify",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(IdentifyTopic) }},
	{Code: CodeGetPlacement, Name: "GetPlacement", Registry: "whippet.cluster.placement",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetPlacement) }},
	{Code: CodeGetTopicPlacement, Name: "GetTopicPlacement", Registry: "whippet.topic.placement",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetTopicPlacement) }},
	{Code: CodeMoveReplica, Name: "MoveReplica", Registry: "whippet.replica.move",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(MoveReplica) }},
	{Code: CodeRemoveNode, Name: "RemoveNode", Registry: "whippet.node.remove",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(RemoveNode) }},
	{Code: CodeDiscardPartition, Name: "DiscardPartition", Registry: "whippet.partition.discard",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(DiscardPartition) }},
	{Code: CodeGetKafkaGroup, Name: "GetKafkaGroup", Registry: "whippet.kafka_group.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetKafkaGroup) }},
	{Code: CodeSetKafkaOffsets, Name: "SetKafkaOffsets", Registry: "whippet.kafka_group.set_offsets",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(SetKafkaOffsets) }},
	{Code: CodeDeleteKafkaGroup, Name: "DeleteKafkaGroup", Registry: "whippet.kafka_group.delete",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(DeleteKafkaGroup) }},
	{Code: CodeGetKafkaTopics, Name: "GetKafkaTopics", Registry: "whippet.kafka_topic.get",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetKafkaTopics) }},
	{Code: CodeConfigureKafkaTopic, Name: "ConfigureKafkaTopic", Registry: "whippet.kafka_topic.configure",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(ConfigureKafkaTopic) }},
	{Code: CodeDeleteRecords, Name: "DeleteRecords", Registry: "whippet.kafka_topic.delete_records",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(DeleteRecords) }},
	{Code: CodeGetClusterInfo, Name: "GetClusterInfo", Registry: "whippet.cluster.info",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetClusterInfo) }},
	{Code: CodeDescribeKafkaGroups, Name: "DescribeKafkaGroups", Registry: "whippet.kafka_group.describe",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(DescribeKafkaGroups) }},
	{Code: CodeSeekKafkaGroup, Name: "SeekKafkaGroup", Registry: "whippet.kafka_group.seek",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(SeekKafkaGroup) }},
	{Code: CodeRemoveKafkaGroup, Name: "RemoveKafkaGroup", Registry: "whippet.kafka_group.remove",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(RemoveKafkaGroup) }},
	{Code: CodeGetConnections, Name: "GetConnections", Registry: "whippet.connection.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(GetConnections) }},
	{Code: CodeInitTransactor, Name: "InitTransactor", Registry: "whippet.transactor.init",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(InitTransactor) }},
	{Code: CodeCommitTransaction, Name: "CommitTransaction", Registry: "whippet.transaction.commit",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(CommitTransaction) }},
	{Code: CodeResolveTransaction, Name: "ResolveTransaction", Registry: "whippet.transaction.resolve",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(ResolveTransaction) }},
	{Code: CodeListTransactions, Name: "ListTransactions", Registry: "whippet.transaction.list",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(ListTransactions) }},
	{Code: CodeDescribeTransaction, Name: "DescribeTransaction", Registry: "whippet.transaction.describe",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(DescribeTransaction) }},
	{Code: CodeAbortTransaction, Name: "AbortTransaction", Registry: "whippet.transaction.abort",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(AbortTransaction) }},
	{Code: CodeGetBlockedPartitions, Name: "GetBlockedPartitions", Registry: "whippet.transaction.blocked",
		Operation: OpNonReplicated, Auth: AuthSession, Replication: ReplicationNone,
		New: func() Request { return new(GetBlockedPartitions) }},
	{Code: CodeListACLs, Name: "ListACLs", Registry: "whippet.acl.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(ListACLs) }},
	{Code: CodeCreateACLs, Name: "CreateACLs", Registry: "whippet.acl.create",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(CreateACLs) }},
	{Code: CodeDeleteACLs, Name: "DeleteACLs", Registry: "whippet.acl.delete",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(DeleteACLs) }},
	{Code: CodeCheckAccess, Name: "CheckAccess", Registry: "whippet.acl.check",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(CheckAccess) }},
	{Code: CodeListQuotas, Name: "ListQuotas", Registry: "whippet.quota.list",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(ListQuotas) }},
	{Code: CodeAlterQuotas, Name: "AlterQuotas", Registry: "whippet.quota.alter",
		Operation: OpNonReplicated, Auth: AuthPermission, Replication: ReplicationNone,
		New: func() Request { return new(AlterQuotas) }},
}, codes: [256]Code{
	OpCreateUser:                CodeCreateUser,
	OpDeleteUser:                CodeDeleteUser,
	OpUpdateUser:                CodeUpdateUser,
	OpUpdatePermissions:         CodeUpdatePermissions,
	OpChangePassword:            CodeChangePassword,
	OpLogout:                    CodeLogoutUser,
	OpRegister:                  CodeLoginRegister,
	OpCreatePersonalAccessToken: CodeCreatePersonalAccessToken,
	OpDeletePersonalAccessToken: CodeDeletePersonalAccessToken,
	OpSendMessages:              CodeSendMessages,
	OpStoreConsumerOffset:       CodeStoreConsumerOffset,
	OpDeleteConsumerOffset:      CodeDeleteConsumerOffset,
	OpCreateStream:              CodeCreateStream,
	OpDeleteStream:              CodeDeleteStream,
	OpUpdateStream:              CodeUpdateStream,
	OpPurgeStream:               CodePurgeStream,
	OpCreateTopic:               CodeCreateTopic,
	OpDeleteTopic:               CodeDeleteTopic,
	OpUpdateTopic:               CodeUpdateTopic,
	OpPurgeTopic:                CodePurgeTopic,
	OpCreatePartitions:          CodeCreatePartitions,
	OpDeletePartitions:          CodeDeletePartitions,
	OpDeleteSegments:            CodeDeleteSegments,
	OpCreateConsumerGroup:       CodeCreateConsumerGroup,
	OpDeleteConsumerGroup:       CodeDeleteConsumerGroup,
	OpJoinConsumerGroup:         CodeJoinConsumerGroup,
	OpLeaveConsumerGroup:        CodeLeaveConsumerGroup,
}}
