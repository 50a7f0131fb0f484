import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.FencedInstanceIdException;

/** The members of a consumer group. */
class Groups extends Story {
    // A member learns of a rebalance by its next heartbeat.
    static final String QUICK = "heartbeat.interval.ms=200";

    static void defaultMemberStartsAtTheEndAndTheNextResumes() throws Exception {
        sendNumbers(5);
        try (var member = member()) {
            share(1, member);
            equal(5L, member.position(partition(0)));
            sendNumbers(3);
            equal(5L, read(member, 3).get(0).offset());
        }
        sendNumbers(2);
        try (var member = member()) {
            equal(8L, read(member, 2).get(0).offset());
        }
    }

    static void cooperativeMemberGivesUpOnlyWhatMoves() throws Exception {
        createTopic(4);
        var cooperative = "partition.assignment.strategy=" + CooperativeStickyAssignor.class.getName();
        var revoked = new HashSet<TopicPartition>();
        try (var first = consumer(QUICK, cooperative)) {
            first.subscribe(List.of(name), new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                    revoked.addAll(partitions);
                }
            });
            share(4, first);
            try (var second = member(QUICK, cooperative)) {
                share(2, first, second);
                equal(second.assignment(), revoked);
            }
            share(4, first);
        }
    }

    /** The first of them is the group's leader. */
    static void staticMembersRestartWithoutRebalance() throws Exception {
        createTopic(4);
        var members = new Consumer<?, ?>[2];
        for (int n = 0; n < 2; n++) {
            members[n] = member(QUICK, "group.instance.id=" + n);
            share(4 / (n + 1), Arrays.copyOf(members, n + 1));
        }
        int generation = members[0].groupMetadata().generationId();
        for (int n = 0; n < 2; n++) {
            var held = members[n].assignment();
            members[n].close();
            members[n] = member(QUICK, "group.instance.id=" + n);
            share(2, members);
            equal(held, members[n].assignment());
            equal(generation, members[n].groupMetadata().generationId());
        }
    }

    static void replacedStaticMemberCannotCommit() throws Exception {
        createTopic(1);
        String[] same = {"group.instance.id=only", "enable.auto.commit=false", "heartbeat.interval.ms=40000"};
        try (var old = member(same); var successor = member(same)) {
            share(1, old);
            share(1, successor);
            var position = Map.of(partition(0), new OffsetAndMetadata(9));
            refused(FencedInstanceIdException.class, "", () -> old.commitSync(position));
            equal(null, successor.committed(position.keySet()).get(partition(0)));
        }
    }

    /** Polls until each member has so many partitions. */
    private static void share(int each, Consumer<?, ?>... members) throws Exception {
        waitFor(() -> {
            for (var member : members) equal(0, member.poll(POLL).count());
            return Arrays.stream(members).allMatch(member -> member.assignment().size() == each);
        });
    }
}
