import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

class OrdersTest {
    @Test
    void producesAndConsumes() throws Exception {
        try (var whippet = new WhippetContainer()) {
            whippet.start();
            Map<String, Object> config = Map.of(
                "bootstrap.servers", whippet.getBootstrapServers(), "group.id", "billing", "auto.offset.reset", "earliest");
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                producer.send(new ProducerRecord<>("orders", "a book")).get();
                consumer.subscribe(List.of("orders"));
                assertEquals("a book", consumer.poll(Duration.ofMinutes(1)).iterator().next().value());
            }
        }
    }
}
