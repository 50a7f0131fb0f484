//! Client-facing errors about the status of a message.

use super::{Problem, Reason};

impl Problem {
    /// Adds to a missing right why the message's publisher may lack it too. The text is the same whether or not the message exists.
    #[must_use]
    pub fn unless_publisher(self) -> Self {
        if self.reason() != Reason::NotAllowed {
            return self;
        }
        let message = format!(
            "{}. The publisher of a message does not need this right, but only in a queue with `keep_results`, and only until that time \
             is over",
            self.message()
        );
        self.reworded(message)
    }
}
