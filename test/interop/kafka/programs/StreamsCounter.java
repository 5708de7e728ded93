import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Counts the records of each key of "input", through a repartition topic, and writes every update to "output" as "KEY:COUNT".
 * The arguments are the brokers and a state directory.
 */
public class StreamsCounter {
    public static void main(String[] args) {
        var settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("application.id", "copier");
        settings.put("group.instance.id", "copier");
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("statestore.cache.max.bytes", "0");
        settings.put("topic.segment.ms", "1000");
        settings.put("topic.min.cleanable.dirty.ratio", "0.01");
        var builder = new StreamsBuilder();
        builder.stream("input", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> key, Grouped.with("keys", Serdes.String(), Serdes.String()))
            .count(Materialized.as("totals"))
            .toStream()
            .mapValues((key, count) -> key + ":" + count)
            .to("output", Produced.with(Serdes.String(), Serdes.String()));
        new KafkaStreams(builder.build(), settings).start();
    }
}
