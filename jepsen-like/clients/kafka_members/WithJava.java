import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The producer and the member of `lines.py`, with Kafka's own client. */
public class WithJava {
    static final Duration POLL = Duration.ofMillis(200);
    static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in));

    public static void main(String[] arguments) throws IOException {
        var settings = new HashMap<String, Object>();
        Arrays.stream(arguments).skip(2).map(one -> one.split("=")).forEach(pair -> settings.put(pair[0], pair[1]));
        if (arguments[0].equals("produce")) {
            produce(arguments[1], settings);
        } else {
            consume(arguments[1], settings);
        }
    }

    static void produce(String topic, Map<String, Object> settings) {
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            INPUT.lines().forEach(line -> {
                var words = line.split(" ");
                producer.send(new ProducerRecord<>(topic, Integer.valueOf(words[0]), words[0], words[1]), (at, error) -> {
                    if (error == null) {
                        say("confirmed", at.partition(), at.offset(), line);
                    } else {
                        say("error", error);
                    }
                });
            });
        }
    }

    static void consume(String topic, Map<String, Object> settings) throws IOException {
        settings.putAll(Map.of("enable.auto.commit", "false", "auto.offset.reset", "none"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
                @Override
                public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
                    say("assigned", joined(assigned.stream().map(TopicPartition::partition).toArray()));
                    say("joined", consumer.groupMetadata().memberId(), consumer.groupMetadata().generationId());
                }

                @Override
                public void onPartitionsRevoked(Collection<TopicPartition> revoked) {
                    say("assigned");
                }
            });
            for (var line = ""; line != null; line = INPUT.readLine()) {
                if (!line.isEmpty()) {
                    commit(consumer, topic, line);
                }
                try {
                    consumer.poll(POLL).forEach(one -> say("read", one.partition(), one.offset(), one.key(), one.value()));
                } catch (KafkaException error) {
                    say("error", error);
                }
                say("polled");
            }
        }
    }

    static void commit(KafkaConsumer<?, ?> consumer, String topic, String line) {
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        for (var word : line.split(" ")) {
            var pair = word.split(":");
            offsets.put(new TopicPartition(topic, Integer.parseInt(pair[0])), new OffsetAndMetadata(Long.parseLong(pair[1])));
        }
        try {
            consumer.commitSync(offsets);
            say("committed");
        } catch (KafkaException error) {
            say("uncommitted", error.getClass().getSimpleName());
        }
    }

    static void say(Object... words) {
        System.out.print(joined(words).replace('\n', ' ') + "\n");
    }

    static String joined(Object[] words) {
        return Arrays.stream(words).map(String::valueOf).collect(Collectors.joining(" "));
    }
}
