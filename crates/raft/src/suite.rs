//! Runs openraft's storage conformance suite against our storage, on an in-memory disk.

use std::sync::Arc;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use ticketrail_core::{NodeId, State};
use ticketrail_storage::sim::SimDisk;
use ticketrail_storage::{Identity, Log, LogConfig};

use crate::log::store::LogStore;
use crate::runtime::production::NodeRuntime;
use crate::snapshot::files::SnapshotFiles;
use crate::state::applied::{AppliedEntry, AppliedSink, AppliedState, Replaced, ReplicaState};
use crate::state_machine::Machine;
use crate::types::{StoredMembership, Types};

struct NoSink;

impl AppliedSink for NoSink {
    fn applied(&self, _: &State, _: AppliedEntry<'_>) {}
    fn replaced(&self, _: &State, _: Replaced) {}
    fn polls(&self) -> bool {
        false
    }
}

struct Builder;

type Built = ((), LogStore<NodeRuntime>, Machine<NodeRuntime>);

impl StoreBuilder<Types<NodeRuntime>, LogStore<NodeRuntime>, Machine<NodeRuntime>> for Builder {
    async fn build(&self) -> Result<Built, StorageError<Types<NodeRuntime>>> {
        let disk = Arc::new(SimDisk::new(1));
        let owner = Identity {
            cluster_id: 1,
            node_id: 1,
        };
        let mut config = LogConfig::new(owner.cluster_id, owner.node_id);
        config.segment_bytes = 8 << 10;
        config.cache_bytes = 0;
        let (log, writer, _) = Log::open(disk.clone(), config).unwrap();
        // Ends when the last handle to the log is dropped.
        std::thread::spawn(move || writer.run());
        let snapshot_files = Arc::new(SnapshotFiles::open(disk, owner).unwrap());
        let applied = AppliedState::new(State::new(), None, StoredMembership::default());
        let shared = ReplicaState::new(
            NodeId(1),
            Arc::new(Default::default),
            Arc::new(NoSink),
            applied,
            crate::state::pages::PageCache::empty(),
            None,
        );
        let machine = Machine::new(
            Arc::new(shared),
            snapshot_files,
            log.clone(),
            Arc::default(),
        );
        Ok(((), LogStore::new(log), machine))
    }
}

#[test]
fn storage_keeps_openrafts_contract() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(Suite::test_all(Builder)).unwrap();
}
