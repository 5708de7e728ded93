import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The group member of the Java client; see members_test.go. */
public class Member implements ConsumerRebalanceListener {
    static volatile boolean stopping;

    public static void main(String[] args) throws InterruptedException {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest"));
        for (int i = 2; i < args.length; i++) {
            String[] setting = args[i].split("=");
            settings.put(setting[0], setting[1]);
        }
        long pause = Long.parseLong((String) settings.getOrDefault("pause.ms", "0"));
        settings.remove("pause.ms");
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            try {
                main.join(60_000);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            if (settings.get("group.protocol").equals("consumer")) {
                consumer.subscribe(new SubscriptionPattern(args[1]), new Member());
            } else {
                consumer.subscribe(Pattern.compile(args[1]), new Member());
            }
            while (!stopping) {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> report("read", r.topic(), r.partition(), r.offset()));
                Thread.sleep((long) (Math.random() * pause));
            }
        }
    }

    static void report(String event, String topic, int partition, long value) {
        System.out.println("event " + event + " " + topic + " " + partition + " " + value);
    }

    static void report(String event, Collection<TopicPartition> partitions) {
        long now = ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
        partitions.forEach(p -> report(event, p.topic(), p.partition(), now));
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        report("assigned", partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        report("revoked", partitions);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        report("lost", partitions);
    }
}
