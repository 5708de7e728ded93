package agent;

import java.lang.reflect.Field;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import kafka.server.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.metadata.BrokerState;

/** Makes each of Kafka's in-process brokers stand for a Whippet node. The broker itself never starts. */
public final class BrokerHooks {
    /** The broker of each object that {@link #component} has returned. */
    private static final Map<Object, BrokerServer> OWNERS = Collections.synchronizedMap(new WeakHashMap<>());

    private static BrokerServer broker(Call call) {
        return call.receiver() instanceof BrokerServer broker ? broker : OWNERS.get(call.receiver());
    }

    private static Cluster cluster(Call call) {
        return Cluster.of(broker(call).sharedServer());
    }

    private static int id(Call call) {
        return broker(call).sharedServer().nodeId();
    }

    @Hook(in = "BrokerServer", methods = "new")
    public static void register(Call call) {
        cluster(call).layout.add(broker(call).config());
    }

    @Hook(in = "BrokerServer", methods = "startup")
    public static void start(Call call) throws Exception {
        cluster(call).start(id(call));
    }

    @Hook(in = "BrokerServer", methods = "shutdown")
    public static void stop(Call call) throws Exception {
        boolean tearingDown = !Runner.inTestBody || Thread.currentThread().getName().startsWith("kafka-cluster-test-kit");
        if (tearingDown) cluster(call).kill(id(call));
        else cluster(call).stop(id(call));
    }

    @Hook(in = {"BrokerServer", "ControllerServer"}, methods = "awaitShutdown")
    public static void alreadyStopped(Call call) {}

    @Hook(in = "BrokerServer", methods = "isShutdown")
    public static Object isShutdown(Call call) {
        return !cluster(call).isUp(id(call));
    }

    @Hook(in = "BrokerServer", methods = "brokerState")
    public static Object state(Call call) {
        return cluster(call).isUp(id(call)) ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
    }

    @Hook(in = "BrokerServer", methods = "clusterId")
    public static Object clusterId(Call call) {
        return Objects.requireNonNullElse(cluster(call).id, Call.PROCEED);
    }

    /** Returns an object on which no constructor has run. Only its hooked methods work. */
    @Hook(in = "BrokerServer", methods = {"socketServer", "dataPlaneRequestProcessor", "lifecycleManager"})
    public static Object component(Call call) throws Exception {
        Field unsafe = sun.misc.Unsafe.class.getDeclaredField("theUnsafe");
        unsafe.setAccessible(true);
        Class<?> type = BrokerServer.class.getMethod(call.method()).getReturnType();
        Object component = ((sun.misc.Unsafe) unsafe.get(null)).allocateInstance(type);
        OWNERS.put(component, broker(call));
        return component;
    }

    @Hook(in = {"BrokerServer", "SocketServer"}, methods = "boundPort")
    public static Object port(Call call) {
        return cluster(call).layout.port(id(call), call.<ListenerName>arg(0).value());
    }

    @Hook(in = "BrokerLifecycleManager", methods = "initialUnfenceFuture")
    public static Object alreadyStarted(Call call) {
        return CompletableFuture.completedFuture(null);
    }

    @Hook(in = "SocketServer", methods = "config")
    public static Object config(Call call) {
        return broker(call).config();
    }

    @Hook(in = "KafkaApis", methods = "brokerId")
    public static Object brokerId(Call call) {
        return id(call);
    }

    @Hook(in = "KafkaApis", methods = "isConsumerGroupProtocolEnabled")
    public static Object hasConsumerProtocol(Call call) {
        return true;
    }

    @Hook(in = {"BrokerServer", "KafkaApis"}, methods = "metadataCache")
    public static Object metadataCache(Call call) throws Exception {
        Cluster cluster = cluster(call);
        return Views.metadataCache(cluster, cluster.isUp(id(call)) ? id(call) : cluster.anyNode());
    }

    @Hook(in = {"BrokerServer", "KafkaApis"}, methods = "authorizerPlugin")
    public static Object authorizer(Call call) {
        return Views.authorizer(cluster(call));
    }

    @Hook(in = {"BrokerServer", "ControllerServer"}, methods = {
        "replicaManager", "logManager", "groupCoordinator", "transactionCoordinator", "shareCoordinator", "quotaManagers", "raftManager",
        "remoteLogManagerOpt", "credentialProvider", "tokenCache", "brokerTopicStats", "sharePartitionManager",
        "groupConfigManager", "brokerMetadataPublisher"})
    public static void refuse(Call call) {
        throw new NeedsKafka("uses the broker's " + call.method());
    }
}
