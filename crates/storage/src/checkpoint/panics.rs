//! Turns panics of the store into errors. A panic hook that ends the process checks here first.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

thread_local! {
    static CATCHES: Cell<bool> = const { Cell::new(false) };
}

/// For a panic hook: whether the panic of this thread will be an error of the checkpoint.
///
/// That holds for threads without a name, too. They are sled's pool, which hands a panic to its caller or aborts the process;
/// all others of a node have names.
pub fn catches_this_panic() -> bool {
    CATCHES.get() || thread::current().name().is_none()
}

pub(super) fn caught<T>(act: impl FnOnce() -> T) -> thread::Result<T> {
    let before = CATCHES.replace(true);
    let result = catch_unwind(AssertUnwindSafe(act));
    CATCHES.set(before);
    result
}
