package agent;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.IOException;
import java.lang.reflect.*;
import java.util.*;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.controller.*;
import org.apache.kafka.image.*;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.authorizer.*;
import org.apache.kafka.server.common.KRaftVersion;
import scala.Option;

/** Those objects of Kafka's broker whose state can be requested from Whippet over the protocol. */
final class Views {
    static KRaftMetadataCache metadataCache(Cluster cluster, int broker) throws IOException {
        var cache = new KRaftMetadataCache(broker, () -> KRaftVersion.KRAFT_VERSION_0) {
            @Override
            public Properties config(ConfigResource resource) {
                return dynamicConfigs(cluster, resource);
            }
        };
        cache.setImage(metadataImage(cluster, broker));
        return cache;
    }

    private static MetadataImage metadataImage(Cluster cluster, int broker) throws IOException {
        var metadata = cluster.metadata(broker);
        Layout layout = cluster.layout;
        MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        for (int id : layout.brokerIds()) {
            var record = new RegisterBrokerRecord().setBrokerId(id).setFenced(metadata.brokers().find(layout.node(id)) == null);
            for (String listener : layout.listeners()) {
                record.endPoints().add(
                        new RegisterBrokerRecord.BrokerEndpoint().setName(listener).setHost("localhost").setPort(layout.port(id, listener)));
            }
            delta.replay(record);
        }
        for (var topic : metadata.topics()) {
            delta.replay(new TopicRecord().setName(topic.name()).setTopicId(topic.topicId()));
            for (var p : topic.partitions()) {
                delta.replay(new PartitionRecord().setTopicId(topic.topicId()).setPartitionId(p.partitionIndex())
                        .setLeader(p.leaderId()).setLeaderEpoch(p.leaderEpoch()).setReplicas(p.replicaNodes()).setIsr(p.isrNodes())
                        .setDirectories(Collections.nCopies(p.replicaNodes().size(), Uuid.ZERO_UUID)));
            }
        }
        return delta.apply(MetadataProvenance.EMPTY);
    }

    static Properties dynamicConfigs(Cluster cluster, ConfigResource resource) {
        var described = cluster.admin().describeConfigs(List.of(resource)).all().toCompletionStage().toCompletableFuture().join();
        Properties configs = new Properties();
        for (var entry : described.get(resource).entries()) {
            if (entry.source().name().startsWith("DYNAMIC")) configs.put(entry.name(), entry.value());
        }
        return configs;
    }

    static Option<Plugin<Authorizer>> authorizer(Cluster cluster) {
        if (!cluster.layout.authorizes()) return Option.empty();
        var authorizer = proxy(Authorizer.class, (self, method, args) -> manageAcls(cluster.admin(), new Call(method.getName(), self, args)));
        return Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer.class.name"));
    }

    private static Object manageAcls(Admin admin, Call call) throws Exception {
        switch (call.method()) {
            case "acls":
                return admin.describeAcls(call.arg(0)).values().get().stream()
                        .filter(acl -> !acl.entry().principal().equals(Cluster.PLACEHOLDER)).toList();
            case "createAcls":
                admin.createAcls(call.arg(1)).all().get();
                return List.of(completedFuture(AclCreateResult.SUCCESS));
            case "deleteAcls":
                var deleted = admin.deleteAcls(call.arg(1)).all().get().stream().map(AclDeleteResult.AclBindingDeleteResult::new);
                return List.of(completedFuture(new AclDeleteResult(deleted.toList())));
            default:
                throw new NeedsKafka("uses the authorizer's " + call.method());
        }
    }

    static Controller controller(Cluster cluster) {
        return proxy(Controller.class, (self, method, args) -> {
            String name = method.getName();
            if (name.equals("isActive")) return true;
            if (!name.matches("find(All)?TopicIds")) throw new NeedsKafka("uses the controller's " + name);
            Map<String, Object> ids = new HashMap<>();
            for (var topic : cluster.metadata(cluster.anyNode()).topics()) {
                ids.put(topic.name(), name.equals("findAllTopicIds") ? topic.topicId() : ResultOrError.of(topic.topicId()));
            }
            return completedFuture(ids);
        });
    }

    private static <T> T proxy(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }
}
