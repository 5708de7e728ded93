package agent;

import java.util.Objects;
import kafka.server.ControllerServer;

/** Replaces Kafka's in-process controller, which starts before the brokers and stops after them. */
public final class ControllerHooks {
    private static Cluster cluster(Call call) {
        return Cluster.of(((ControllerServer) call.receiver()).sharedServer());
    }

    /** Kafka's harness waits for the controller's port, but does not connect to it. */
    @Hook(in = "ControllerServer", methods = "startup")
    public static void start(Call call) {
        Cluster.current = cluster(call);
        ((ControllerServer) call.receiver()).socketServerFirstBoundPortFuture().complete(Ports.take(1));
    }

    @Hook(in = "ControllerServer", methods = "shutdown")
    public static void stop(Call call) throws Exception {
        cluster(call).close();
    }

    @Hook(in = "ControllerServer", methods = "clusterId")
    public static Object clusterId(Call call) {
        return Objects.requireNonNullElse(cluster(call).id, Call.PROCEED);
    }

    @Hook(in = "ControllerServer", methods = "authorizerPlugin")
    public static Object authorizer(Call call) {
        return Views.authorizer(cluster(call));
    }

    @Hook(in = "ControllerServer", methods = "metadataCache")
    public static Object metadataCache(Call call) throws Exception {
        return Views.metadataCache(cluster(call), cluster(call).anyNode());
    }

    @Hook(in = "ControllerServer", methods = "controller")
    public static Object controller(Call call) {
        return Views.controller(cluster(call));
    }

    @Hook(in = "ControllerServer", methods = "socketServer")
    public static void refuse(Call call) {
        throw new NeedsKafka("connects to the controller");
    }
}
