import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.HdrHistogram.Histogram;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The clients of the production comparison. Each line of standard input has a command and its arguments, separated by tabs. Its output is
 * followed by the line "done". Any failure ends the JVM, and the caller limits all waits.
 */
public class Production {
    static final Duration POLL = Duration.ofMillis(100);
    /** The producer's shortest sleep. Waking for each record would take a good part of a core. */
    static final long PACE_NANOS = 500_000;
    static final long INTERVAL_NANOS = 100_000_000;

    static final Properties settings = new Properties();
    static String topic;
    static List<byte[]> payloads;

    public static void main(String[] unused) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> fail(e));
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        Clients clients = null;
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split("\t");
            switch (words[0]) {
                case "configure" -> configure(words[1], words[2], words[3], words[4]);
                case "connect" -> clients = new Clients();
                case "start" -> clients.start(Double.parseDouble(words[1]));
                case "measure" -> clients.measure();
                case "finish" -> clients.finish();
                case "disconnect" -> clients.close();
                case "replay" -> replay(Long.parseLong(words[1]), Duration.ofMillis(Long.parseLong(words[2])));
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("done");
        }
        System.exit(0);
    }

    static void fail(Throwable e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void configure(String brokers, String certificate, String topicName, String payloadFile) throws Exception {
        settings.putAll(Map.of("bootstrap.servers", brokers, "security.protocol", "SSL",
            "ssl.truststore.type", "PEM", "ssl.truststore.location", certificate));
        topic = topicName;
        payloads = Files.readAllLines(Path.of(payloadFile)).stream().map(String::getBytes).toList();
    }

    static KafkaConsumer<byte[], byte[]> newConsumer(Map<String, String> more) {
        Properties all = new Properties();
        all.putAll(settings);
        all.putAll(more);
        return new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    /** Reads the topic's oldest records again and again, and prints how many it read per second. */
    static void replay(long backlog, Duration length) {
        try (var consumer = newConsumer(Map.of())) {
            consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList());
            long start = System.nanoTime(), read = 0;
            for (long passEnd = 0; System.nanoTime() - start < length.toNanos(); read += consumer.poll(POLL).count()) {
                if (read >= passEnd) {
                    consumer.seekToBeginning(consumer.assignment());
                    passEnd = read + backlog;
                }
            }
            System.out.println(read * 1e9 / (System.nanoTime() - start));
        }
    }

    /** A producer and two groups. Each value begins with its number and the time at which it was due. */
    static class Clients {
        final KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        final List<Group> groups = List.of(new Group(), new Group());
        final CountDownLatch joined = new CountDownLatch(groups.size());
        /** Records count if they are due between these times. */
        volatile long from, to;
        volatile boolean closed;
        Thread sender = new Thread();
        int sent;

        Clients() throws InterruptedException {
            groups.forEach(Thread::start);
            joined.await();
            producer.partitionsFor(topic);
        }

        void close() throws InterruptedException {
            to = Long.MIN_VALUE; // a turn may have failed
            sender.join();
            closed = true;
            producer.close();
            for (Group g : groups) {
                g.join();
            }
        }

        /** Begins a turn. The rate is in records per second, and 0 means as fast as possible. */
        void start(double rate) {
            from = to = Long.MAX_VALUE;
            sender = new Thread(() -> {
                long start = System.nanoTime(), due = start;
                for (int i = 1; due < to; i++) {
                    send(due);
                    due = rate > 0 ? start + (long) (i * 1e9 / rate) : System.nanoTime();
                }
            });
            sender.start();
        }

        void send(long due) {
            for (long early; (early = due - System.nanoTime()) > 0; ) {
                LockSupport.parkNanos(Math.max(early, PACE_NANOS));
            }
            byte[] value = payloads.get(sent % payloads.size()); // the producer copies it
            ByteBuffer.wrap(value).putInt(sent++).putLong(due);
            producer.send(new ProducerRecord<>(topic, value), (metadata, e) -> {
                if (e != null) {
                    fail(e);
                }
            });
        }

        void measure() {
            groups.forEach(g -> g.receivedBefore = g.received);
            from = System.nanoTime();
        }

        /** Waits until each group has every record, and prints the results as JSON. */
        void finish() throws InterruptedException {
            to = System.nanoTime();
            double rate = groups.stream().mapToInt(g -> g.received - g.receivedBefore).min().orElseThrow() * 1e9 / (to - from);
            sender.join();
            producer.flush();
            Histogram all = new Histogram(3);
            Map<Long, Long> slowest = new TreeMap<>();
            int repeated = 0;
            for (Group g : groups) {
                g.await(sent);
                synchronized (g) {
                    all.add(g.micros);
                    g.slowest.forEach((interval, micros) -> slowest.merge(interval, micros, Math::max));
                    repeated += g.repeated;
                    g.micros.reset();
                    g.slowest.clear();
                    g.repeated = 0;
                }
            }
            List<List<Long>> buckets = new ArrayList<>();
            all.recordedValues().forEach(v -> buckets.add(List.of(v.getValueIteratedTo(), v.getTotalCountToThisValue())));
            System.out.printf("{\"rate\":%s,\"repeated\":%d,\"latencies\":%s,\"slowest\":%s}%n", rate, repeated, buckets,
                slowest.entrySet().stream().map(e -> List.of(e.getKey() * INTERVAL_NANOS / 1000, e.getValue())).toList());
        }

        /** The only member of a new group, which starts at the end of the topic. */
        class Group extends Thread {
            final BitSet seen = new BitSet();
            final Histogram micros = new Histogram(3);
            final Map<Long, Long> slowest = new TreeMap<>();
            volatile int received;
            int receivedBefore, repeated;

            @Override
            public void run() {
                try (var consumer = newConsumer(Map.of("group.id", "tail-" + getId()))) {
                    consumer.subscribe(List.of(topic));
                    while (consumer.assignment().isEmpty()) {
                        consumer.poll(POLL);
                    }
                    consumer.assignment().forEach(consumer::position);
                    joined.countDown();
                    while (!closed) {
                        var records = consumer.poll(POLL);
                        long now = System.nanoTime();
                        records.forEach(r -> receive(ByteBuffer.wrap(r.value()), now));
                    }
                }
            }

            synchronized void await(int acknowledged) throws InterruptedException {
                System.err.printf("waiting for a group that has %d of %d acknowledged records%n", received, acknowledged);
                while (received < acknowledged) {
                    wait(POLL.toMillis());
                }
                if (seen.length() != acknowledged) {
                    throw new IllegalStateException("a group received records that were not sent");
                }
            }

            synchronized void receive(ByteBuffer value, long now) {
                int number = value.getInt();
                long due = value.getLong();
                if (seen.get(number)) {
                    repeated++;
                    return;
                }
                seen.set(number);
                received++;
                if (due >= from) {
                    micros.recordValue((now - due) / 1000);
                    slowest.merge((due - from) / INTERVAL_NANOS, (now - due) / 1000, Math::max);
                }
            }
        }
    }
}
