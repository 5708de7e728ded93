import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

/**
 * Consumes a topic with default settings until standard input ends, and prints "PARTITION OFFSET VALUE" for each record.
 * The arguments are "java" or "streams", which is also the group, the brokers, the topic, and a state directory.
 */
public class Consumers {
    public static void main(String[] args) throws InterruptedException {
        var input = new Thread(Consumers::awaitEndOfInput);
        input.setDaemon(true);
        input.start();
        var settings = new Properties();
        settings.put("bootstrap.servers", args[1]);
        if (args[0].equals("streams")) {
            settings.put("application.id", args[0]);
            settings.put("state.dir", args[3]);
            count(settings, args[2], input);
        } else {
            settings.put("group.id", args[0]);
            consume(settings, args[2], input);
        }
    }

    static void awaitEndOfInput() {
        try {
            System.in.readAllBytes();
        } catch (IOException e) {
            e.printStackTrace();
        }
    }

    static void consume(Properties settings, String topic, Thread input) {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (input.isAlive()) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.println(record.partition() + " " + record.offset() + " " + record.value());
                }
            }
        }
    }

    /** Counts the records of each key, so that a changelog topic loses records too. The offsets are not printed. */
    static void count(Properties settings, String topic, Thread input) throws InterruptedException {
        var builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String()))
            .peek((key, value) -> System.out.println("0 -1 " + value))
            .groupByKey()
            .count();
        var streams = new KafkaStreams(builder.build(), settings);
        streams.start();
        while (input.isAlive()) {
            input.join(200);
            if (streams.state() == KafkaStreams.State.ERROR) {
                System.exit(1);
            }
        }
        streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }
}
