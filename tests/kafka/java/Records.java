import java.util.*;
import java.util.stream.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Producing, consuming and seeking. */
class Records extends Story {
    /** The first record creates the topic. The records fill several batches. */
    static void comeBackAsSent() throws Exception {
        var sent = new ArrayList<ProducerRecord<String, String>>();
        for (int n = 0; n < 1000; n++) {
            String key = n % 5 == 0 ? null : "key-" + n, value = n % 7 == 0 ? null : "välue".repeat(n % 50);
            var record = new ProducerRecord<>(name, null, 1_700_000_000_000L - n, key, value);
            record.headers().add("twice", new byte[] {(byte) n}).add("twice", null);
            sent.add(record);
        }
        equal(LongStream.range(0, sent.size()).boxed().toList(), send(sent));
        try (var member = member(FROM_START)) {
            var next = sent.iterator();
            for (var got : read(member, sent.size())) {
                equal(next.next(), new ProducerRecord<>(name, null, got.timestamp(), got.key(), got.value(), got.headers()));
            }
        }
    }

    static void seekByOffset() throws Exception {
        sendNumbers(10);
        var partitions = List.of(partition(0));
        try (var consumer = consumer("auto.offset.reset=none")) {
            consumer.assign(partitions);
            consumer.seek(partition(0), 7);
            equal("7", read(consumer, 3).get(0).value());
            consumer.seekToBeginning(partitions);
            equal("0", read(consumer, 10).get(0).value());
            consumer.seek(partition(0), 11);
            refused(OffsetOutOfRangeException.class, name, () -> consumer.poll(PATIENCE));
            consumer.seekToEnd(partitions);
            equal(10L, consumer.position(partition(0)));
        }
    }

    static void seekByTime() throws Exception {
        send(Stream.of(100L, 300L, 200L, 400L).map(time -> new ProducerRecord<>(name, 0, time, "key", "value")).toList());
        try (var consumer = consumer()) {
            var found = Stream.of(0L, 200L, 400L, 401L)
                    .map(time -> consumer.offsetsForTimes(Map.of(partition(0), time)).get(partition(0)))
                    .map(place -> place == null ? "none" : place.offset() + " at " + place.timestamp());
            equal(List.of("0 at 100", "1 at 300", "3 at 400", "none"), found.toList());
        }
    }
}
