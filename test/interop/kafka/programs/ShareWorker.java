import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The queue worker of the Java client; see share_workers_test.go. Arguments: brokers, topic and group, acquire mode. */
public class ShareWorker {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[1], "max.poll.records", "10",
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", args[2]);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            while (true) {
                var accepted = new ArrayList<ConsumerRecord<String, String>>();
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    AcknowledgeType outcome = outcomeOf(record);
                    report(outcome == AcknowledgeType.ACCEPT ? "done" : "failed", record);
                    Thread.sleep(5);
                    consumer.acknowledge(record, outcome);
                    if (outcome == AcknowledgeType.ACCEPT) {
                        accepted.add(record);
                    }
                }
                consumer.commitSync().forEach((partition, error) -> accepted.stream()
                    .filter(record -> error.isEmpty() && record.partition() == partition.partition())
                    .forEach(record -> report("confirmed", record)));
            }
        }
    }

    static AcknowledgeType outcomeOf(ConsumerRecord<String, String> record) {
        if (record.value().endsWith("poison")) {
            return AcknowledgeType.REJECT;
        }
        boolean fails = record.value().endsWith("flaky") && record.deliveryCount().orElseThrow() == 1;
        return fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }

    static void report(String event, ConsumerRecord<String, String> record) {
        System.out.println("job " + event + " " + record.value() + " " + System.currentTimeMillis());
    }
}
