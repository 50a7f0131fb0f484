import java.util.*;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A program that needs what is not there learns so at once, and is told what it is. */
class Refusals extends Story {
    static void transactions() {
        try (var producer = producer("transactional.id=" + name)) {
            refused(KafkaException.class, "transactions", producer::initTransactions);
        }
    }

    static void compaction() {
        var topic = new NewTopic(name, 1, (short) 3).configs(Map.of("cleanup.policy", "compact"));
        try (var admin = admin()) {
            refused(InvalidConfigurationException.class, "compact", () -> admin.createTopics(List.of(topic)).all().get());
        }
    }

    static void kip848() {
        try (var member = member("group.protocol=consumer")) {
            refused(UnsupportedVersionException.class, "group.protocol=classic", () -> read(member, 1));
        }
    }

    static void shareGroups() {
        try (var member = new KafkaShareConsumer<>(settings(), new StringDeserializer(), new StringDeserializer())) {
            member.subscribe(List.of(name));
            refused(UnsupportedVersionException.class, "share group", () -> waitFor(() -> !member.poll(POLL).isEmpty()));
        }
    }

    static void wrongPassword() {
        refused(SaslAuthenticationException.class, "", () -> sendNumbers(1));
    }

    static void topicWithoutRight() {
        refused(TopicAuthorizationException.class, name, () -> sendNumbers(1));
    }
}
