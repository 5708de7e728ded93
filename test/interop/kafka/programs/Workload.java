import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The workload of the Java client. workload_test.go describes its input and output. */
public class Workload {
    public static void main(String[] args) throws Exception {
        if (args[0].equals("--produce-only")) {
            produce(args[1], args[2]);
            return;
        }
        String brokers = args[0];
        String topic = args[1];
        try (var admin = Admin.create(Map.of("bootstrap.servers", brokers))) {
            admin.createTopics(List.of(new NewTopic(topic, Optional.of(3), Optional.empty()))).all().get();
        }
        var sent = CompletableFuture.supplyAsync(() -> produce(brokers, topic));
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "group.id", topic, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            var seen = new HashSet<String>();
            while (!sent.isDone() || seen.size() < sent.get()) {
                for (var r : consumer.poll(Duration.ofMillis(200))) {
                    seen.add(r.key());
                    String header = new String(r.headers().lastHeader("h").value());
                    System.out.println("read " + r.partition() + " " + r.offset() + " " + r.key() + " " + r.value() + " " + header);
                }
            }
            consumer.commitSync();
        }
    }

    static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static int produce(String brokers, String topic) {
        var producers = new HashMap<String, KafkaProducer<String, String>>();
        int sent = 0;
        for (var lines = new BufferedReader(new InputStreamReader(System.in)).lines().iterator(); lines.hasNext(); sent++) {
            String[] fields = lines.next().split(" ");
            var record = new ProducerRecord<>(topic, fields[1], fields[2]);
            record.headers().add("h", fields[3].getBytes());
            var producer = producers.computeIfAbsent(fields[0], c -> producer(Map.of("bootstrap.servers", brokers, "compression.type", c)));
            producer.send(record, (stored, error) -> {
                if (error != null) {
                    error.printStackTrace();
                    System.exit(1);
                }
                System.out.println("acked " + stored.partition() + " " + stored.offset() + " " + record.key());
            });
        }
        producers.values().forEach(KafkaProducer::close);
        return sent;
    }
}
