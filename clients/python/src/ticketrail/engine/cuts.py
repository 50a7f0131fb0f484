"""What a worker logs when its group has lost messages: no delivery tells of them, only the group's counts do."""

import logging
import math

log = logging.getLogger("ticketrail")

CUTS_TOLD_EVERY_S = 30.0  # the group is asked so often, too


class CutLog:
    """Tells of all losses at the first look, since most happen while no worker runs. After that, of the new ones."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.told = 0
        self.quiet_until = -math.inf

    def note(self, cut: int, now: float) -> None:
        """Takes the group's count."""
        if cut <= self.told or now < self.quiet_until:
            return
        count = f"{cut - self.told} more" if self.told else f"{cut} since it was created"
        text = "%s has lost messages, which retention or a purge deleted before they were processed: %s"
        log.warning(text, self.title, count)
        self.told, self.quiet_until = cut, now + CUTS_TOLD_EVERY_S
