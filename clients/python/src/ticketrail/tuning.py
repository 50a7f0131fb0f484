"""What a client logs when an operator has changed a setting that its program declares."""

from __future__ import annotations

from typing import Any

from ticketrail.addresses import log
from ticketrail.stored import title
from ticketrail.v1.stream_service_pb2 import CreateGroupResponse
from ticketrail.v1.topology_service_pb2 import CreateQueueResponse

REMEMBERED_MAX = 10_000


class TuningLog:
    """Logs each difference once, since a program may declare its queue before each publish."""

    def __init__(self) -> None:
        self.logged: dict[tuple[str, ...], object] = {}

    def note(self, request: Any, response: object) -> None:
        """Takes any call that has succeeded."""
        if isinstance(response, CreateQueueResponse):
            name = title(request.name, "")
        elif isinstance(response, CreateGroupResponse):
            name = title(request.stream, request.name)
        else:
            return
        if len(self.logged) >= REMEMBERED_MAX:
            self.logged.clear()
        for change in response.tuned:
            facts, mark = (change.name, name, change.after, change.before), object()
            if self.logged.setdefault((request.namespace, *facts), mark) is mark:  # true in one thread only
                log.warning("`%s` of %s was changed to %s, which stays; this program declares %s", *facts)
