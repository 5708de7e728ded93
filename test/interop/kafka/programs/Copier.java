import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.ApplicationRecoverableException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The copier of the Java client; see transactions_test.go. */
public class Copier {
    public static void main(String[] args) {
        Map<String, Object> producerSettings = Map.of("bootstrap.servers", args[0], "transactional.id", "copier-1");
        Map<String, Object> consumerSettings = Map.of("bootstrap.servers", args[0], "group.id", "copier",
            args.length > 1 ? "group.protocol" : "group.instance.id", args.length > 1 ? args[1] : "copier",
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed", "max.poll.records", 50);
        var producer = new KafkaProducer<>(producerSettings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(consumerSettings, new StringDeserializer(), new StringDeserializer());
        producer.initTransactions();
        consumer.subscribe(List.of("input"));
        for (int transactions = 0; ; ) {
            var records = consumer.poll(Duration.ofSeconds(1));
            if (records.isEmpty()) {
                continue;
            }
            try {
                producer.beginTransaction();
                records.forEach(r -> producer.send(new ProducerRecord<>("output", r.key(), r.value())));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                if (transactions++ % 5 != 0) {
                    producer.commitTransaction();
                    continue;
                }
                producer.flush();
            } catch (ApplicationRecoverableException | TimeoutException fatal) {
                throw fatal;
            } catch (KafkaException abortable) {
                abortable.printStackTrace();
            }
            producer.abortTransaction();
            consumer.committed(consumer.assignment()).forEach((partition, at) -> consumer.seek(partition, at == null ? 0 : at.offset()));
        }
    }
}
