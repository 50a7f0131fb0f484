import java.util.*;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A program that needs what is not there learns so at once, and is told what it is. */
class Refusals extends Story {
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
