import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;

/** The calls of the Admin client, on which Kafka's command line tools are built. */
class Tools extends Story {
    static void describeCluster() throws Exception {
        sendNumbers(1);
        try (var admin = admin()) {
            var cluster = admin.describeCluster();
            var ids = cluster.nodes().get().stream().map(Node::id).sorted().toList();
            equal(List.of(1, 2, 3), ids);
            equal(true, ids.contains(cluster.controller().get().id()));
            var folders = admin.describeLogDirs(ids).allDescriptions().get();
            for (var id : ids) {
                equal(true, folders.get(id).values().iterator().next().replicaInfos().containsKey(partition(0)));
            }
        }
    }

    static void createEnlargeAndDeleteTopic() throws Exception {
        var names = List.of(name);
        try (var admin = admin()) {
            var id = admin.createTopics(List.of(new NewTopic(name, 2, (short) 3))).topicId(name).get();
            refused(TopicExistsException.class, name, () -> createTopic(2));
            equal(true, admin.listTopics().names().get().contains(name));
            equal(name, admin.describeTopics(TopicCollection.ofTopicIds(List.of(id))).allTopicIds().get().get(id).name());

            admin.createPartitions(Map.of(name, NewPartitions.increaseTo(5))).all().get();
            equal(5, admin.describeTopics(names).allTopicNames().get().get(name).partitions().size());
            var fewer = Map.of(name, NewPartitions.increaseTo(4));
            refused(InvalidPartitionsException.class, "5", () -> admin.createPartitions(fewer).all().get());

            admin.deleteTopics(names).all().get();
            refused(UnknownTopicOrPartitionException.class, "", () -> admin.describeTopics(names).allTopicNames().get());
        }
    }

    static void changeTopic() throws Exception {
        createTopic(1);
        try (var admin = admin()) {
            equal("60000", changeRetention(admin, OpType.SET, "60000").value());
            equal("604800000", changeRetention(admin, OpType.DELETE, null).value());
            refused(InvalidConfigurationException.class, "retention.ms", () -> changeRetention(admin, OpType.SET, "long"));
        }
    }

    static void deleteRecords() throws Exception {
        sendNumbers(10);
        try (var admin = admin(); var member = member(FROM_START)) {
            var deleted = admin.deleteRecords(Map.of(partition(0), RecordsToDelete.beforeOffset(4)));
            equal(4L, deleted.lowWatermarks().get(partition(0)).get().lowWatermark());
            var start = admin.listOffsets(Map.of(partition(0), OffsetSpec.earliest()));
            equal(4L, start.partitionResult(partition(0)).get().offset());
            equal("4", read(member, 6).get(0).value());
        }
    }

    static void describeMoveAndDeleteGroup() throws Exception {
        createTopic(2);
        sendNumbers(10);
        var moved = Map.of(partition(0), new OffsetAndMetadata(6, "moved"));
        try (var admin = admin()) {
            try (var member = member(FROM_START, "client.id=reader")) {
                read(member, 10);
                equal(List.of(GroupState.STABLE), listedStates(admin));
                var described = describeGroup(admin).members().iterator().next();
                equal("reader", described.clientId());
                equal(member.assignment(), described.assignment().topicPartitions());
                refused(GroupNotEmptyException.class, "", () -> admin.deleteConsumerGroups(List.of(name)).all().get());
                refused(UnknownMemberIdException.class, "", () -> admin.alterConsumerGroupOffsets(name, moved).all().get());
            }
            equal(GroupState.EMPTY, describeGroup(admin).groupState());

            admin.alterConsumerGroupOffsets(name, moved).all().get();
            admin.deleteConsumerGroupOffsets(name, Set.of(partition(1))).all().get();
            equal(moved, admin.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get());
            try (var member = member("group.instance.id=stays")) {
                equal("6", read(member, 4).get(0).value());
            }

            equal(1, describeGroup(admin).members().size());
            admin.removeMembersFromConsumerGroup(name, new RemoveMembersFromConsumerGroupOptions()).all().get();
            admin.deleteConsumerGroups(List.of(name)).all().get();
            equal(List.of(), listedStates(admin));
        }
    }

    private static ConfigEntry changeRetention(Admin admin, OpType how, String value) throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, name);
        var change = new AlterConfigOp(new ConfigEntry("retention.ms", value), how);
        admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all().get();
        return admin.describeConfigs(List.of(topic)).all().get().get(topic).get("retention.ms");
    }

    private static ConsumerGroupDescription describeGroup(Admin admin) throws Exception {
        return admin.describeConsumerGroups(List.of(name)).all().get().get(name);
    }

    private static List<GroupState> listedStates(Admin admin) throws Exception {
        var groups = admin.listGroups(ListGroupsOptions.forConsumerGroups()).all().get().stream();
        return groups.filter(group -> group.groupId().equals(name)).map(group -> group.groupState().get()).toList();
    }
}
