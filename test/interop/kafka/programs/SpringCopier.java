import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.kafka.transaction.KafkaTransactionManager;

/** The copier of Spring Kafka; see transactions_test.go. The container has a transaction per record, which an exception rolls back. */
public class SpringCopier {
    public static void main(String[] args) {
        var producers = new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix("copier-");
        var template = new KafkaTemplate<>(producers);
        var deliveries = new AtomicInteger();
        var properties = new ContainerProperties("input");
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        properties.setMessageListener((MessageListener<String, String>) r -> {
            template.send("output", r.key(), r.value()).join();
            if (deliveries.getAndIncrement() % 50 == 0) {
                throw new IllegalStateException("a deliberate rollback");
            }
        });
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", "copier", "auto.offset.reset", "earliest",
            "isolation.level", "read_committed");
        var consumers = new DefaultKafkaConsumerFactory<>(settings, new StringDeserializer(), new StringDeserializer());
        new KafkaMessageListenerContainer<>(consumers, properties).start();
    }
}
