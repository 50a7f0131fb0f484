//! A panic ends the whole process, since other tasks may depend on the one that panicked. The cluster copes with a node that is gone,
//! but not with one that half works.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::{panic, process, thread};

use ticketrail_storage::checkpoint::catches_this_panic;

use crate::host::standard_error;

/// From now on a panic in any task or thread ends this process with this code, as a crash would. Panics in the checkpoint's store
/// become errors instead, and are handled where they occur.
pub fn end_at_a_panic(exit_code: u8) {
    panic::set_hook(Box::new(move |panic| {
        let what = panic.to_string().replace('\n', " ");
        if catches_this_panic() {
            tracing::warn!(what, "the checkpoint's store panicked");
            return;
        }
        let this = thread::current();
        let name = this.name().unwrap_or_default();
        let error = format!("ended by a panic: thread `{name}` {what}");
        let backtrace = Backtrace::capture();
        let is_wanted = backtrace.status() == BacktraceStatus::Captured;
        let backtrace = is_wanted.then(|| backtrace.to_string());
        tracing::error!(error, backtrace, "ended");
        standard_error::end(&[format!("error: {error}")]);
        process::exit(exit_code.into());
    }));
}
