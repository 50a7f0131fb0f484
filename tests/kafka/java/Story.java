import static java.util.concurrent.TimeUnit.SECONDS;

import java.time.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Runs one story: {@code Story CLASS.METHOD NAME [SETTING=VALUE...]}.
 *
 * <p>NAME is that of its topic and its group. All clients get the settings, and have their defaults otherwise.
 */
public class Story {
    static final Duration PATIENCE = Duration.ofSeconds(40), POLL = Duration.ofMillis(50);
    static final String FROM_START = "auto.offset.reset=earliest";

    static String name;
    private static List<String> sharedSettings;

    interface Action {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        var story = arguments[0].split("\\.");
        name = arguments[1];
        sharedSettings = List.of(arguments).subList(2, arguments.length);
        Class.forName(story[0]).getDeclaredMethod(story[1]).invoke(null);
    }

    static Map<String, Object> settings(String... own) {
        var settings = new HashMap<String, Object>(Map.of("group.id", name));
        for (var lines : List.of(sharedSettings, List.of(own))) {
            lines.stream().map(line -> line.split("=", 2)).forEach(pair -> settings.put(pair[0], pair[1]));
        }
        return settings;
    }

    static Admin admin() {
        return Admin.create(settings());
    }

    static Producer<String, String> producer(String... own) {
        return new KafkaProducer<>(settings(own), new StringSerializer(), new StringSerializer());
    }

    static Consumer<String, String> consumer(String... own) {
        return new KafkaConsumer<>(settings(own), new StringDeserializer(), new StringDeserializer());
    }

    static Consumer<String, String> member(String... own) {
        var member = consumer(own);
        member.subscribe(List.of(name));
        return member;
    }

    static TopicPartition partition(int number) {
        return new TopicPartition(name, number);
    }

    static void createTopic(int partitions) throws Exception {
        try (var admin = admin()) {
            admin.createTopics(List.of(new NewTopic(name, partitions, (short) 3))).all().get();
        }
    }

    /** Returns the records' offsets when all are confirmed. */
    static List<Long> send(List<ProducerRecord<String, String>> records) throws Exception {
        try (var producer = producer()) {
            var offsets = new ArrayList<Long>();
            for (var sent : records.stream().map(producer::send).toList()) {
                offsets.add(sent.get(PATIENCE.toSeconds(), SECONDS).offset());
            }
            return offsets;
        }
    }

    /** Sends the numbers below `count` to partition 0. */
    static void sendNumbers(int count) throws Exception {
        send(IntStream.range(0, count).mapToObj(n -> new ProducerRecord<>(name, 0, "key", "" + n)).toList());
    }

    static List<ConsumerRecord<String, String>> read(Consumer<String, String> consumer, int count) throws Exception {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        waitFor(() -> {
            consumer.poll(POLL).forEach(records::add);
            return records.size() >= count;
        });
        equal(count, records.size());
        return records;
    }

    /** The condition must block for a while, as a poll or a call does. */
    static void waitFor(Callable<Boolean> condition) throws Exception {
        var deadline = Instant.now().plus(PATIENCE);
        while (!condition.call()) {
            if (Instant.now().isAfter(deadline)) throw new AssertionError("waited in vain");
        }
    }

    static void equal(Object expected, Object found) {
        if (!Objects.equals(expected, found)) throw new AssertionError("expected " + expected + ", found " + found);
    }

    /** The action must fail at once, with a cause of this kind that has the words in its message. */
    static void refused(Class<? extends Exception> kind, String words, Action action) {
        // The client's own timeouts are 30 s and more.
        var deadline = Instant.now().plusSeconds(15);
        try {
            action.run();
        } catch (Exception error) {
            if (Instant.now().isAfter(deadline)) throw new AssertionError("refused too late", error);
            for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                if (kind.isInstance(cause) && cause.toString().contains(words)) return;
            }
            throw new AssertionError("expected " + kind + " with `" + words + "`", error);
        }
        throw new AssertionError("not refused");
    }
}
