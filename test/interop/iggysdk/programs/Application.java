import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.apache.iggy.client.async.reader.IggyConsumer;
import org.apache.iggy.client.async.tcp.AsyncIggyTcpClient;
import org.apache.iggy.consumergroup.Consumer;
import org.apache.iggy.exception.IggyErrorCode;
import org.apache.iggy.exception.IggyOperationException;
import org.apache.iggy.exception.IggyServerException;
import org.apache.iggy.identifier.ConsumerId;
import org.apache.iggy.identifier.StreamId;
import org.apache.iggy.identifier.TopicId;
import org.apache.iggy.message.CommitPolicy;
import org.apache.iggy.message.Message;
import org.apache.iggy.message.Partitioning;
import org.apache.iggy.message.PollOptions;

/** A producer or a group consumer on Iggy's Java SDK. Package iggysdk describes its arguments and output. */
public class Application {
    private static final StreamId STREAM = StreamId.of("shop");

    public static void main(String[] args) {
        // The SDK's threads would keep the process alive after an exception.
        Thread.currentThread().setUncaughtExceptionHandler((_, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        var address = args[1].split(":");
        var builder = AsyncIggyTcpClient.builder().host(address[0]).port(Integer.parseInt(address[1]));
        var client = builder.credentials("iggy", "iggy").buildAndLogin().join();
        if (args[0].equals("produce")) {
            produce(client, TopicId.of(args[2]));
        } else {
            consume(client, TopicId.of(args[2]));
        }
        client.close().join();
        System.exit(0);
    }

    private static void produce(AsyncIggyTcpClient client, TopicId topic) {
        IO.println("ready");
        for (var line = IO.readln(); line != null; line = IO.readln()) {
            var fields = line.split(" ");
            var partition = Partitioning.partitionId(Long.parseLong(fields[0]));
            var messages = List.of(Message.of(fields[1]));
            try {
                client.messages().sendMessages(STREAM, topic, partition, messages).join();
            } catch (CompletionException error) {
                IO.println("retrying " + fields[1]);
                switch (error.getCause()) {
                    case IggyOperationException uncertain ->
                        client.resolveOperation(uncertain.getOperationId(), Duration.ofSeconds(30)).join();
                    case IggyServerException refused when refused.getErrorCode() == IggyErrorCode.TRANSIENT_NOT_ACCEPTED ->
                        client.messages().sendMessages(STREAM, topic, partition, messages).join();
                    default -> throw error;
                }
            }
            IO.println("acknowledged " + fields[1]);
        }
    }

    private static void consume(AsyncIggyTcpClient client, TopicId topic) {
        var options = PollOptions.waitFor(Duration.ofSeconds(5)).withCommit(CommitPolicy.auto());
        var consumer = IggyConsumer.build(client.reader(STREAM, topic, Consumer.group(ConsumerId.of("billing"))).options(options)).join();
        IO.println("ready");
        var ended = consumer.consume(received -> {
            IO.println("delivered " + new String(received.message().payload()));
            return CompletableFuture.completedFuture(null);
        });
        var inputClosed = CompletableFuture.runAsync(IO::readln, Thread::startVirtualThread);
        CompletableFuture.anyOf(ended, inputClosed).join();
        if (!inputClosed.isDone()) {
            throw new IllegalStateException("the consumer ended");
        }
        consumer.shutdown().join();
    }
}
