//! Two channels with one receiver. Commands that free space have priority over publishes.

use ticketrail_core::Command;
use ticketrail_proto::stored::StoredCommand;
use tokio::sync::mpsc;

use crate::input::limits::SMALL_OUTPUT_BYTES_MAX;

/// How many reserved-lane items are taken before one publish-lane item, when both lanes have items waiting.
const RESERVED_IN_A_ROW: u32 = 8;

/// The channel through which a command goes to the log. Commands in one lane keep their order. There is no order between the lanes,
/// just as there is none between concurrent calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// All commands except publishes: settlements, lease extensions, credit, receives, sessions and topology.
    Reserved,
    /// Commands that store messages or large results.
    Publish,
}

impl Lane {
    pub(crate) fn of(command: &Command) -> Self {
        match command {
            Command::Publish(_) | Command::Produce(_) => Self::Publish,
            Command::Transact(transact) if !transact.publish.runs.is_empty() => Self::Publish,
            Command::Push(push) if !push.publish.runs.is_empty() => Self::Publish,
            Command::SettleWithOutput(output) if output.bytes > SMALL_OUTPUT_BYTES_MAX => {
                Self::Publish
            }
            Command::AdvanceSchedule(_) | Command::RunSchedule(_) => Self::Publish,
            _ => Self::Reserved,
        }
    }

    /// The lane of commands that travel together.
    pub(crate) fn of_all<'a>(commands: impl IntoIterator<Item = &'a StoredCommand>) -> Self {
        let mut lanes = commands.into_iter().map(|stored| Self::of(&stored.command));
        let publish = lanes.find(|lane| *lane == Self::Publish);
        publish.unwrap_or(Self::Reserved)
    }
}

pub(crate) type LaneSenders<T> = PerLane<mpsc::Sender<T>>;

/// The receiving ends of both lanes.
#[derive(Debug)]
pub(crate) struct Lanes<T> {
    reserved: mpsc::Receiver<T>,
    publish: mpsc::Receiver<T>,
    reserved_in_a_row: u32,
}

/// Creates two lanes with a capacity of `places` each.
pub(crate) fn lanes<T>(places: usize) -> (LaneSenders<T>, Lanes<T>) {
    let (reserved, reserved_end) = mpsc::channel(places);
    let (publish, publish_end) = mpsc::channel(places);
    (
        LaneSenders { reserved, publish },
        Lanes {
            reserved: reserved_end,
            publish: publish_end,
            reserved_in_a_row: 0,
        },
    )
}

impl<T> Lanes<T> {
    /// Returns the receivers of both lanes, the reserved one first.
    pub(crate) fn apart(self) -> (mpsc::Receiver<T>, mpsc::Receiver<T>) {
        (self.reserved, self.publish)
    }

    /// Waits for the next item; `None`: all senders are gone. Cancel safe.
    pub(crate) async fn recv(&mut self) -> Option<T> {
        if let Some(next) = self.try_recv() {
            return Some(next);
        }
        let next = tokio::select! {
            biased;
            Some(next) = self.reserved.recv() => next,
            Some(next) = self.publish.recv() => next,
            else => return None,
        };
        self.reserved_in_a_row = 0;
        Some(next)
    }

    /// Returns the next item without waiting.
    pub(crate) fn try_recv(&mut self) -> Option<T> {
        if self.reserved_in_a_row < RESERVED_IN_A_ROW
            && let Ok(next) = self.reserved.try_recv()
        {
            self.reserved_in_a_row += 1;
            return Some(next);
        }
        self.reserved_in_a_row = 0;
        let next = self.publish.try_recv().ok();
        next.or_else(|| self.reserved.try_recv().ok())
    }

    fn is_empty(&self) -> bool {
        self.reserved.is_empty() && self.publish.is_empty()
    }
}

/// The proposer's input: separate lanes for this node's own commands and for those that other nodes forward. The two are read
/// alternately, so that the leader's clients cannot crowd out the clients of other nodes.
#[derive(Debug)]
pub(crate) struct Intake<T> {
    own: Lanes<T>,
    forwarded: Lanes<T>,
    forwarded_next: bool,
}

impl<T> Intake<T> {
    pub(crate) fn new(own: Lanes<T>, forwarded: Lanes<T>) -> Self {
        Self {
            own,
            forwarded,
            forwarded_next: false,
        }
    }

    /// Waits for the next item; `None`: all senders are gone. Cancel safe.
    pub(crate) async fn recv(&mut self) -> Option<T> {
        if let Some(next) = self.try_recv() {
            return Some(next);
        }
        tokio::select! {
            biased;
            Some(next) = self.own.recv() => Some(next),
            Some(next) = self.forwarded.recv() => Some(next),
            else => None,
        }
    }

    /// Returns the next item without waiting.
    pub(crate) fn try_recv(&mut self) -> Option<T> {
        self.forwarded_next = !self.forwarded_next;
        let (first, second) = match self.forwarded_next {
            true => (&mut self.own, &mut self.forwarded),
            false => (&mut self.forwarded, &mut self.own),
        };
        first.try_recv().or_else(|| second.try_recv())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.own.is_empty() && self.forwarded.is_empty()
    }
}

/// One value of `T` for each lane.
pub(crate) struct PerLane<T> {
    pub(super) reserved: T,
    pub(super) publish: T,
}

impl<T> PerLane<T> {
    pub(crate) fn of(&self, lane: Lane) -> &T {
        match lane {
            Lane::Reserved => &self.reserved,
            Lane::Publish => &self.publish,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_is_forwarded_has_its_turn_however_much_there_is_of_our_own() {
        let ((own, own_end), (forwarded, forwarded_end)) = (lanes(64), lanes(64));
        let mut intake = Intake::new(own_end, forwarded_end);
        (0..40).for_each(|_| own.of(Lane::Publish).try_send("own").unwrap());
        (0..4).for_each(|_| forwarded.of(Lane::Publish).try_send("forwarded").unwrap());
        let mut taken = Vec::new();
        for _ in 0..10 {
            taken.push(intake.recv().await.unwrap());
        }
        assert_eq!(taken.iter().filter(|from| **from == "forwarded").count(), 4);
        drop((own, forwarded));
        for _ in 0..34 {
            assert_eq!(intake.recv().await, Some("own"));
        }
        assert_eq!(intake.recv().await, None);
    }

    #[tokio::test]
    async fn the_reserved_lane_goes_first_and_the_other_is_never_left_behind() {
        let (senders, mut lanes) = lanes(64);
        for place in 0..20 {
            senders
                .of(Lane::Publish)
                .try_send((Lane::Publish, place))
                .unwrap();
            senders
                .of(Lane::Reserved)
                .try_send((Lane::Reserved, place))
                .unwrap();
        }
        let mut taken = Vec::new();
        for _ in 0..40 {
            taken.push(lanes.recv().await.unwrap());
        }
        assert!(taken[..8].iter().all(|(lane, _)| *lane == Lane::Reserved));
        assert_eq!(taken[8], (Lane::Publish, 0));
        for lane in [Lane::Reserved, Lane::Publish] {
            let of_lane = taken.iter().filter(|(other, _)| *other == lane);
            let places: Vec<_> = of_lane.map(|(_, place)| *place).collect();
            assert_eq!(places, (0..20).collect::<Vec<_>>());
        }
        drop(senders);
        assert_eq!(lanes.recv().await, None);
    }
}
