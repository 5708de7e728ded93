package agent;

import java.io.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import kafka.server.SharedServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.Utils;

/** The Whippet processes that stand for one Kafka cluster. */
final class Cluster {
    static final int TIMEOUT_MS = 30_000;
    /** The principal of an ACL that has no other purpose than to exist: Kafka's rules apply from the first ACL on. */
    static final String PLACEHOLDER = "User:nobody";
    /** By API key. */
    static final Map<Short, Short> LATEST_VERSIONS = new ConcurrentHashMap<>();
    private static final Map<String, Cluster> BY_KAFKA_ID = new ConcurrentHashMap<>();
    /** The one that was used last, for helpers whose arguments name none. */
    static volatile Cluster current;

    final Layout layout = new Layout(Runner.nodePerBroker);
    /** Null until the nodes have started. */
    volatile String id;
    private final Map<Integer, Process> running = new ConcurrentHashMap<>();
    private Path dir;
    private Admin admin;

    static Cluster of(SharedServer server) {
        return current = BY_KAFKA_ID.computeIfAbsent(server.clusterId(), id -> new Cluster());
    }

    /** Also ends the clusters that a failed test has left running. */
    static void forgetAll() throws IOException {
        for (Cluster cluster : BY_KAFKA_ID.values()) cluster.close();
        BY_KAFKA_ID.clear();
    }

    boolean isUp(int broker) {
        return running.containsKey(layout.node(broker));
    }

    Set<Integer> runningNodes() {
        return running.keySet();
    }

    int anyNode() {
        return runningNodes().iterator().next();
    }

    synchronized Admin admin() {
        if (admin == null) admin = Admin.create(Map.of("bootstrap.servers", "127.0.0.1:" + layout.port(anyNode(), Layout.ADMIN)));
        return admin;
    }

    /** The first call starts all nodes, since one alone has no quorum. */
    synchronized void start(int broker) throws Exception {
        if (dir == null) startAll();
        if (isUp(broker)) return;
        int node = layout.node(broker);
        if (!Files.exists(dir.resolve(node + ".toml"))) throw new NeedsKafka("adds a broker");
        spawn(node);
        if (running.size() > layout.size() / 2) await("node " + node, () -> metadata(node).brokers().find(node) != null);
    }

    private void startAll() throws Exception {
        dir = Files.createTempDirectory("whippet");
        for (int node = 0; node < layout.size(); node++) {
            Files.writeString(dir.resolve(node + ".toml"), layout.configFile(node));
            spawn(node);
        }
        for (int node : runningNodes()) {
            await("node " + node, () -> metadata(node).brokers().size() == layout.size());
            await("the cluster version", () -> versions(node).finalizedFeatures().find("transaction.version") != null);
        }
        id = metadata(0).clusterId();
        for (var api : versions(0).apiKeys()) LATEST_VERSIONS.put(api.apiKey(), api.maxVersion());
        Set<String> users = layout.users();
        for (String user : users) runCli("user", "create", user, Layout.password(user));
        if (!users.isEmpty()) runCli("acl", "add", "--allow-principal", PLACEHOLDER, "--operation", "describe", "--transactional-id", "unused");
    }

    private void spawn(int node) throws IOException {
        List<String> args = new ArrayList<>(List.of("server", "--config", node + ".toml", "--data", "data" + node));
        args.addAll(layout.serverFlags(node));
        running.put(node, launch(args));
    }

    private void runCli(String... args) throws Exception {
        Process cli = launch(List.of(args));
        if (cli.waitFor(TIMEOUT_MS, TimeUnit.MILLISECONDS) && cli.exitValue() == 0) return;
        cli.destroyForcibly();
        throw new IOException("whippet " + String.join(" ", args) + " failed");
    }

    private Process launch(List<String> args) throws IOException {
        var builder = new ProcessBuilder(System.getProperty("suite.whippet")).directory(dir.toFile())
                .redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(Runner.log));
        String password = Layout.password(Layout.ROOT);
        builder.command().addAll(args);
        builder.environment().clear();
        builder.environment().putAll(Map.of(
                "HOME", dir.toString(), "WHIPPET_KEYRING", "off", "WHIPPET_ROOT_USERNAME", Layout.ROOT, "WHIPPET_ROOT_PASSWORD", password,
                "WHIPPET_CONNECT", "iggy://%s:%s@127.0.0.1:%d".formatted(Layout.ROOT, password, layout.port(0, Layout.IGGY))));
        return builder.start();
    }

    /** Shuts a node down gracefully. A test that goes on without a majority would only wait for its timeouts. */
    void stop(int broker) throws InterruptedException {
        if (!isUp(broker)) return;
        if (layout.size() > 1 && running.size() - 1 <= layout.size() / 2) {
            throw new NeedsKafka("leaves no majority of " + layout.size() + " nodes");
        }
        Process process = remove(broker);
        try {
            process.destroy();
            process.waitFor(TIMEOUT_MS, TimeUnit.MILLISECONDS);
        } finally {
            process.destroyForcibly().onExit().join();
        }
    }

    void kill(int broker) {
        Process process = remove(broker);
        if (process != null) process.destroyForcibly().onExit().join();
    }

    private Process remove(int broker) {
        Process process = running.remove(layout.node(broker));
        if (process != null && !process.isAlive()) Runner.reportError("a node exited with status " + process.exitValue());
        return process;
    }

    synchronized void close() throws IOException {
        if (admin != null) admin.close(Duration.ZERO);
        admin = null;
        runningNodes().forEach(this::kill);
        if (dir != null) Utils.delete(dir.toFile());
    }

    void awaitCoordinators() throws Exception {
        var groups = IntStream.range(0, 150).mapToObj(i -> "g" + i).toList(); // enough to have one at each coordinator
        var request = new FindCoordinatorRequest.Builder(new FindCoordinatorRequestData().setCoordinatorKeys(groups)).build((short) 4);
        await("the coordinators",
                () -> ((FindCoordinatorResponseData) send(anyNode(), request)).coordinators().stream().allMatch(c -> c.errorCode() == 0));
    }

    void describeAnyGroup(int broker) throws IOException {
        var group = new DescribeConfigsRequestData.DescribeConfigsResource().setResourceType(ConfigResource.Type.GROUP.id()).setResourceName("g");
        send(broker, new DescribeConfigsRequest.Builder(new DescribeConfigsRequestData().setResources(List.of(group))).build((short) 4));
    }

    MetadataResponseData metadata(int broker) throws IOException {
        return (MetadataResponseData) send(broker, MetadataRequest.Builder.allTopics().build((short) 12));
    }

    private ApiVersionsResponseData versions(int broker) throws IOException {
        return (ApiVersionsResponseData) send(broker, new ApiVersionsRequest.Builder().build((short) 3));
    }

    private ApiMessage send(int broker, AbstractRequest request) throws IOException {
        try (Socket socket = new Socket("127.0.0.1", layout.port(broker, Layout.ADMIN))) {
            socket.setSoTimeout(TIMEOUT_MS);
            var header = new RequestHeader(request.apiKey(), request.version(), "agent", 1);
            ByteBuffer body = request.serializeWithHeader(header);
            socket.getOutputStream().write(ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body).array());
            var in = new DataInputStream(socket.getInputStream());
            return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header).data();
        }
    }

    void await(String what, Callable<Boolean> condition) throws Exception {
        IOException last = null;
        long deadline = System.currentTimeMillis() + TIMEOUT_MS;
        while (System.currentTimeMillis() < deadline && running.values().stream().allMatch(Process::isAlive)) {
            try {
                if (condition.call()) return;
            } catch (IOException notListening) {
                last = notListening;
            }
            Thread.sleep(40);
        }
        throw new IllegalStateException("gave up waiting for " + what, last);
    }
}
