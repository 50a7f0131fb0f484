import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.errors.*;

/** What Kafka Streams and Connect do with transactions and compacted topics. */
class Transactions extends Story {
    static final String COMMITTED = "isolation.level=read_committed";

    static void outputsAndOffsetsAreCommittedTogether() throws Exception {
        createTopic(2);
        sendNumbers(4);
        try (var member = member(FROM_START, COMMITTED, "enable.auto.commit=false"); var producer = transactional()) {
            for (var input : read(member, 4)) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(name, 1, "key", input.value())).get();
                var offsets = Map.of(partition(0), new OffsetAndMetadata(input.offset() + 1));
                producer.sendOffsetsToTransaction(offsets, member.groupMetadata());
                if (input.offset() % 2 == 0) producer.commitTransaction();
                else producer.abortTransaction();
            }
            equal(3L, member.committed(Set.of(partition(0))).get(partition(0)).offset());
        }
        equal(List.of("0", "2"), restore(1));
    }

    static void adminFencesProducer() throws Exception {
        createTopic(1);
        try (var admin = admin(); var producer = transactional()) {
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(name, "key", "fenced")).get();
            var described = admin.describeTransactions(List.of(name)).description(name).get();
            equal(TransactionState.ONGOING, described.state());
            equal(Set.of(partition(0)), described.topicPartitions());
            var open = admin.listTransactions(new ListTransactionsOptions().filterProducerIds(List.of(described.producerId())));
            equal(List.of(name), open.all().get().stream().map(TransactionListing::transactionalId).toList());
            admin.fenceProducers(List.of(name)).all().get();
            refused(ProducerFencedException.class, "", producer::commitTransaction);
        }
        equal(List.of(), restore(0));
    }

    static void changelogIsRestored() throws Exception {
        var settings = Map.of("cleanup.policy", "compact", "max.compaction.lag.ms", "100", "delete.retention.ms", "1");
        try (var admin = admin(); var producer = transactional()) {
            admin.createTopics(List.of(new NewTopic(name, 1, (short) 3).configs(settings))).all().get();
            producer.beginTransaction();
            for (var value : List.of("old", "new")) producer.send(new ProducerRecord<>(name, "ada", value));
            for (var value : Arrays.asList("deleted", null)) producer.send(new ProducerRecord<>(name, "bob", value));
            producer.commitTransaction();
        }
        refused(org.apache.kafka.common.InvalidRecordException.class, "", () -> send(List.of(new ProducerRecord<>(name, "no key"))));
        waitFor(() -> restore(0).equals(List.of("new")));
    }

    private static Producer<String, String> transactional() {
        var producer = producer("transactional.id=" + name);
        producer.initTransactions();
        return producer;
    }

    /** Reads a partition until the position is its end, as the restore of a state store does. */
    private static List<String> restore(int number) throws Exception {
        var values = new ArrayList<String>();
        var partitions = List.of(partition(number));
        try (var reader = consumer(COMMITTED, "enable.auto.commit=false")) {
            reader.assign(partitions);
            reader.seekToBeginning(partitions);
            long end = reader.endOffsets(partitions).get(partition(number));
            waitFor(() -> {
                reader.poll(POLL).forEach(record -> values.add(record.value()));
                return reader.position(partition(number)) == end;
            });
        }
        return values;
    }
}
