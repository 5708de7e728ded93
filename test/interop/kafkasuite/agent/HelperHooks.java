package agent;

import java.io.IOException;
import java.net.Socket;
import java.util.*;
import kafka.integration.KafkaServerTestHarness;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.metadata.LeaderAndIsr;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** Replaces the helpers with which Kafka's tests prepare a broker or look into it. */
public final class HelperHooks {
    @Hook(in = {"KafkaClusterTestKit", "EmbeddedKafkaCluster", "ShareConsumerTest"}, methods = {
        "format", "waitForReadyBrokers", "warmup",
        "setGroupStandbyReplicas", "setGroupSessionTimeout", "setGroupHeartbeatTimeout", "setGroupStreamsInitialRebalanceDelay"})
    public static void skipPreparation(Call call) {}

    /** These check Kafka's internal topics, metrics and log objects. */
    @Hook(in = {"ShareConsumerTest", "TransactionsTest"},
            methods = {"verifyShareGroupStateTopicRecordsProduced", "verifyYammerMetricCount", "verifyLogStartOffsets"})
    public static void skipInternalCheck(Call call) {}

    @Hook(in = "ShareConsumerTest", methods = "tearDown")
    public static void skipMetricsCleanup(Call call) {}

    /** The clients that one failed test leaves behind would fail all later ones. */
    @Hook(in = {"ClusterTestExtensions", "TestUtils$", "QuorumTestHarness$"}, methods = {"afterEach", "verifyNoUnexpectedThreads"})
    public static void skipThreadCheck(Call call) {}

    @Hook(in = "SslManager", methods = "createSslConfig")
    public static Object skipKeyGeneration(Call call) {
        return new HashMap<>();
    }

    /** These tests have expectations for both values of the setting. Whippet does not delay assignments. */
    @Hook(in = {"ConsumerGroupHeartbeatRequestTest", "ConsumerProtocolMigrationTest"}, methods = "isConsumerAssignmentBatchingEnabled")
    public static Object batchesAssignments(Call call) {
        return false;
    }

    @Hook(in = "StreamThread", methods = "initStreamsRebalanceData")
    public static void refuseStreamsProtocol(Call call) {
        throw new NeedsKafka("uses group.protocol=streams");
    }

    /** The interrupt at a test's time limit does not end a read from a socket. */
    @Hook(in = {"IntegrationTestUtils", "BaseRequestTest"}, methods = "receive")
    public static Object limitRead(Call call) throws IOException {
        call.<Socket>arg(0).setSoTimeout(Cluster.TIMEOUT_MS);
        return Call.PROCEED;
    }

    /** Tests of raw requests do not negotiate: they assume that the server has the client's latest version. */
    @Hook(in = "ApiKeys", methods = "latestVersion")
    public static Object latestVersion(Call call) {
        ApiKeys api = (ApiKeys) call.receiver();
        short known = api.messageType.highestSupportedVersion(call.args().length == 0 || call.<Boolean>arg(0));
        return (short) Math.min(known, Cluster.LATEST_VERSIONS.getOrDefault(api.id, known));
    }

    /** Lets the tests that go through all APIs check those that the server offers. */
    @Hook(in = "AuthorizerIntegrationTest", methods = "sendRequestAndVerifyResponseError")
    public static Object skipMissingApi(Call call) {
        boolean inLoop = StackWalker.getInstance().walk(frames -> frames.anyMatch(frame -> frame.getMethodName().equals("sendRequests")));
        return inLoop && !Cluster.LATEST_VERSIONS.containsKey(call.<AbstractRequest>arg(0).apiKey().id) ? null : Call.PROCEED;
    }

    /** This harness starts each broker before it creates the next, but a node must know all others. */
    @Hook(in = "KafkaServerTestHarness", methods = "createBrokers")
    public static Object registerBrokers(Call call) {
        CollectionConverters.asJava(((KafkaServerTestHarness) call.receiver()).configs()).forEach(Cluster.current.layout::add);
        return Call.PROCEED;
    }

    /** Whippet has these broker settings only per group. The tests call these helpers for each group that they use. */
    @Hook(in = {"ShareConsumerTest", "ShareFetchAcknowledgeRequestTest"}, methods = {"alterShareAutoOffsetReset", "createShareFetchRequest"})
    public static Object configureShareGroup(Call call) throws Exception {
        Cluster cluster = Cluster.current;
        var group = new ConfigResource(ConfigResource.Type.GROUP, call.arg(0));
        for (String key : List.of("share.record.lock.duration.ms", "share.partition.max.record.locks", "share.delivery.count.limit")) {
            String value = cluster.layout.setting("group." + key, "");
            if (value.isEmpty() || Views.dynamicConfigs(cluster, group).containsKey(key)) continue;
            var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
            cluster.admin().incrementalAlterConfigs(Map.of(group, List.of(change))).all().get();
        }
        return Call.PROCEED;
    }

    @Hook(in = "ClusterInstance", methods = "createTopic")
    public static Object createTopic(Call call) throws Exception {
        return Topic.isInternal(call.arg(0)) ? createInternalTopic(call) : Call.PROCEED;
    }

    @Hook(in = "TestUtils$", methods = "createTopicWithAdmin")
    public static Object createTopicWithAdmin(Call call) throws Exception {
        return Topic.isInternal(call.arg(1)) ? createInternalTopic(call) : Call.PROCEED;
    }

    @Hook(in = "TestUtils$", methods = {"createOffsetsTopicWithAdmin", "createTransactionStateTopicWithAdmin"})
    public static Object createInternalTopic(Call call) throws Exception {
        Cluster.current.awaitCoordinators();
        return scala.collection.immutable.Map$.MODULE$.empty();
    }

    @Hook(in = {"ClusterInstance", "TestUtils$"},
            methods = {"waitTopicCreation", "waitForTopic", "waitTopicDeletion", "verifyTopicDeletion"})
    public static void awaitTopic(Call call) throws Exception {
        Cluster cluster = Cluster.current;
        String name = call.arg(0);
        int partitions = call.method().endsWith("Deletion") ? 0 : call.<Integer>arg(1);
        for (int node : cluster.runningNodes()) {
            cluster.await(partitions + " partitions of " + name, () -> {
                var topic = cluster.metadata(node).topics().find(name);
                if (topic == null || partitions == 0) return topic == null && partitions == 0;
                return topic.partitions().stream().filter(p -> p.leaderId() >= 0 || !p.offlineReplicas().isEmpty()).count() == partitions;
            });
        }
    }

    /** A node catches up with the metadata log before it describes a group's configs. */
    @Hook(in = {"ClusterInstance", "KafkaServerTestHarness", "TestUtils$"},
            methods = {"ensureConsistentMetadata", "ensureConsistentKRaftMetadata"})
    public static void awaitMetadata(Call call) throws IOException {
        for (int node : Cluster.current.runningNodes()) Cluster.current.describeAnyGroup(node);
    }

    @Hook(in = "TestUtils$", methods = "waitUntilLeaderIsKnown")
    public static Object awaitAnyLeader(Call call) throws Exception {
        return awaitLeader(call.arg(1), Option.empty(), Option.empty());
    }

    @Hook(in = "TestUtils$", methods = "awaitLeaderChange")
    public static Object awaitNewLeader(Call call) throws Exception {
        return awaitLeader(call.arg(1), call.arg(2), call.arg(3));
    }

    private static int awaitLeader(TopicPartition partition, Option<Integer> old, Option<Integer> expected) throws Exception {
        Cluster cluster = Cluster.current;
        cluster.await("the leader of " + partition, () -> {
            int leader = stateOf(partition, cluster.anyNode()).map(LeaderAndIsr::leader).orElse(-1);
            return leader >= 0 && !old.contains(leader) && (expected.isEmpty() || expected.contains(leader));
        });
        return stateOf(partition, cluster.anyNode()).orElseThrow().leader();
    }

    @Hook(in = "TestUtils$", methods = "findLeaderEpoch")
    public static Object leaderEpoch(Call call) throws IOException {
        return stateOf(call.arg(1), call.<Integer>arg(0)).orElseThrow().leaderEpoch();
    }

    @Hook(in = "TestUtils$", methods = "findFollowerId")
    public static Object follower(Call call) throws IOException {
        LeaderAndIsr state = stateOf(call.arg(0), Cluster.current.anyNode()).orElseThrow();
        return state.isr().stream().filter(id -> id != state.leader()).findFirst().orElseThrow();
    }

    private static Optional<LeaderAndIsr> stateOf(TopicPartition partition, int broker) throws IOException {
        return Views.metadataCache(Cluster.current, broker).getLeaderAndIsr(partition.topic(), partition.partition());
    }
}
