//! The channel that tells who leads.

use std::thread;

use ticketrail_raft::Watched;

#[tokio::test]
async fn a_wait_returns_the_value_that_it_wanted_while_another_thread_changes_it() {
    let value = Watched::new(0_u32);
    let mut watcher = value.subscribe();
    // The last value is odd, so the last wait fails.
    let setter = thread::spawn(move || (0..1_000_000).for_each(|next| value.send_replace(next)));
    while let Ok(found) = watcher.wait_for(|value| value & 1 == 0).await {
        assert_eq!(*found & 1, 0);
    }
    setter.join().unwrap();
}
