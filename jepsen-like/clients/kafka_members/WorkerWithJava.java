import java.io.EOFException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The worker of `lines.py`, with Kafka's own client. */
public class WorkerWithJava {
    final KafkaProducer<String, String> producer;
    final KafkaConsumer<String, String> consumer;

    WorkerWithJava(String[] arguments) {
        producer = new KafkaProducer<>(settingsOf("producer", arguments), new StringSerializer(), new StringSerializer());
        var settings = settingsOf("consumer", arguments);
        settings.putAll(Map.of("enable.auto.commit", "false", "auto.offset.reset", "none"));
        consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    public static void main(String[] arguments) {
        new WorkerWithJava(arguments).run(arguments[1]);
    }

    static Map<String, Object> settingsOf(String client, String[] arguments) {
        var settings = new HashMap<String, Object>();
        Arrays.stream(arguments).skip(2).map(one -> one.replaceFirst("^" + client + "\\.", "").split("="))
                .filter(pair -> !pair[0].matches("(producer|consumer)\\..*"))
                .forEach(pair -> settings.put(pair[0], pair[1]));
        return settings;
    }

    void run(String topic) {
        try {
            producer.initTransactions();
            WithJava.say("ready");
            consumer.subscribe(List.of(topic));
            while (true) {
                var inputs = poll();
                if (!inputs.isEmpty()) {
                    transact(inputs);
                }
            }
        } catch (KafkaException | IllegalStateException | IOException error) {
            // The client refuses an abort with IllegalStateException while an earlier call has had no answer.
            WithJava.say("fatal", error, error.getCause());
        }
        producer.close(Duration.ZERO);
        consumer.close();
    }

    ConsumerRecords<String, String> poll() {
        try {
            return consumer.poll(WithJava.POLL);
        } catch (KafkaException error) {
            WithJava.say("error", error);
            throw error;
        }
    }

    void transact(ConsumerRecords<String, String> inputs) throws IOException {
        inputs.forEach(one -> WithJava.say("read", one.partition(), one.offset(), one.key(), one.value()));
        WithJava.say("polled");
        var records = new ArrayList<ProducerRecord<String, String>>();
        for (var line = answer(); !line.isEmpty(); line = answer()) {
            var words = line.split("\\|");
            records.add(new ProducerRecord<>(words[0], Integer.valueOf(words[1]), words[2].isEmpty() ? null : words[2], words[3]));
        }
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        inputs.forEach(one -> offsets.put(new TopicPartition(one.topic(), one.partition()), new OffsetAndMetadata(one.offset() + 1)));
        producer.beginTransaction();
        try {
            records.forEach(producer::send);
            // An abort would else drop the records before a node has them.
            producer.flush();
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
        } catch (KafkaException error) {
            abort(inputs, error);
            return;
        }
        WithJava.say("written");
        if (answer().equals("commit")) {
            producer.commitTransaction();
            WithJava.say("committed");
        } else {
            abort(inputs, "on purpose");
        }
    }

    void abort(ConsumerRecords<String, String> inputs, Object reason) {
        producer.abortTransaction();
        WithJava.say("aborted", reason);
        inputs.partitions().forEach(partition -> consumer.seek(partition, inputs.records(partition).get(0).offset()));
    }

    static String answer() throws IOException {
        var line = WithJava.INPUT.readLine();
        if (line == null) {
            throw new EOFException();
        }
        return line;
    }
}
