import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Load HOST TOPIC PARTITIONS: a producer and a group with the default settings, until the process is killed. */
public class Load {
  static void report(String event, String value) {
    System.out.println(event + " " + System.currentTimeMillis() + " " + value);
  }

  static void consume(Map<String, Object> login, String topic) {
    Map<String, Object> config = new HashMap<>(login);
    config.put("group.id", topic);
    config.put("client.rack", System.getenv("RACK"));
    config.put("auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    while (true) {
      consumer.poll(Duration.ofSeconds(1)).forEach(record -> report("read", record.value()));
    }
  }

  public static void main(String[] args) throws InterruptedException {
    String topic = args[1];
    int partitions = Integer.parseInt(args[2]);
    Map<String, Object> login = Map.of(
        "bootstrap.servers", args[0] + ":9092",
        "security.protocol", "SASL_PLAINTEXT",
        "sasl.mechanism", "PLAIN",
        "sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required username=iggy password=\""
            + System.getenv("PASSWORD") + "\";");
    new Thread(() -> consume(login, topic)).start();
    var producer = new KafkaProducer<>(login, new StringSerializer(), new StringSerializer());
    for (int n = 0; ; n++) {
      String value = Integer.toString(n);
      report("sent", value);
      producer.send(new ProducerRecord<>(topic, n % partitions, null, value), (metadata, error) -> {
        if (error == null) {
          report("acked", value);
        } else {
          report("failed", value + ": " + error);
        }
      });
      Thread.sleep(50);
    }
  }
}
