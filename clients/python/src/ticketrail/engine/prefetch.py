"""A prefetch that follows the work: large while handlers are quick, else no more than can run at once."""

QUICK_S = 0.02  # beside a slower handler a round trip does not count
AHEAD_S = 0.04  # so much work is fetched ahead for quick handlers
AHEAD_MESSAGES_MAX = 500
AHEAD_BYTES_MAX = 32 << 20
GROWTH = 4  # per step: a few quick messages say little about the next hundreds
SAMPLES_MIN = 4
SLOW_SAMPLE_S = 0.1  # so much work for each handler is a sample too, however few messages it was


class Prefetch:
    """Decides the credit of one stream. It has no clock and no lock."""

    def __init__(self, concurrency: int, fixed: int | None) -> None:
        self.concurrency = concurrency
        self.is_fixed = fixed is not None
        self.messages = concurrency if fixed is None else fixed
        self.peak = self.messages  # since the last `fall_back`: so many deliveries may be on their way
        self.may_grow = False  # known with the queue's settings
        self.begin_sample()

    @property
    def bytes(self) -> int | None:
        """No limit unless it has grown: large messages must not keep slow handlers idle."""
        return AHEAD_BYTES_MAX if self.has_grown else None

    @property
    def has_grown(self) -> bool:
        return not self.is_fixed and self.messages > self.concurrency

    def begin_sample(self) -> None:
        self.handled, self.busy_s, self.was_used = 0, 0.0, False

    def note_unsettled(self, count: int) -> None:
        """A credit that is not used does not grow."""
        self.was_used |= 2 * count > self.messages

    def note_handled(self, count: int, busy_s: float) -> None:
        """Handlers have worked on so many more messages, for so long in all."""
        if self.is_fixed or not count:
            return
        self.handled += count
        self.busy_s += busy_s
        is_whole = self.handled >= max(self.messages, SAMPLES_MIN)
        if not is_whole and self.busy_s < SLOW_SAMPLE_S * self.concurrency:
            return
        each_s = max(self.busy_s / self.handled, 1e-6)
        ahead = min(int(self.concurrency * AHEAD_S / each_s), AHEAD_MESSAGES_MAX) if each_s < QUICK_S else 0
        wanted = self.concurrency + ahead
        # Each change is a command to the cluster, so small ones are left out.
        if not ahead or 2 * wanted < self.messages:
            self.messages = wanted
        elif self.may_grow and self.was_used and is_whole and 4 * wanted > 5 * self.messages:
            self.messages = min(wanted, GROWTH * self.messages)
            self.peak = max(self.peak, self.messages)
        self.begin_sample()

    def shrink(self) -> None:
        """Goes back to the concurrency."""
        if not self.is_fixed:
            self.messages = self.concurrency
            self.begin_sample()

    def fall_back(self) -> int:
        """Shrinks for a caller that releases what was fetched ahead. Returns how many messages that can be."""
        ahead, self.peak = self.peak - self.concurrency, self.concurrency
        self.shrink()
        return ahead
